-- What the full price would have added to "spent": estimates are of the full price.
ALTER TABLE payonce.spend_day ADD COLUMN discount numeric;
