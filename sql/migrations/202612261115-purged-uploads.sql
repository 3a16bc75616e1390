-- A purge erases the file names in the responses to a run's uploads.

ALTER TABLE payonce.run_upload
    ADD COLUMN content_at timestamptz DEFAULT now();	-- NULL: purged
UPDATE payonce.run_upload u SET content_at = j.created_at
  FROM payonce.job j WHERE j.id = u.job_id;
CREATE INDEX run_upload_content ON payonce.run_upload (content_at)
    WHERE content_at IS NOT NULL;
