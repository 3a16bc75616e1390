-- `payonce run --estimate`, in USD; see run_estimate().
ALTER TABLE payonce.run_attempt ADD COLUMN estimate numeric;
