-- What a client may learn.  Each gateway fills these columns when it connects.
ALTER TABLE payonce.client ADD COLUMN kinds text[],
    ADD COLUMN is_owner boolean NOT NULL DEFAULT false;

DROP FUNCTION IF EXISTS payonce.note_clients(text), payonce.call_hold(text),
    payonce.call_order(text, text, jsonb, text, text, boolean),
    payonce.api_detail(payonce.generation_task);
