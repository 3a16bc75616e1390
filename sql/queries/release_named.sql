-- Releases the kinds that the name $1 stands for in the guest $2, by the actor $3.
-- The holds that a batch has set itself stay.
SELECT bool_or(payonce.release_kind(k, $3)) IS TRUE AS was_held
  FROM payonce.selected_kinds($1, $2) k
 WHERE k NOT IN (SELECT kind FROM payonce.kind_hold WHERE by_host = 'payonce batch')
