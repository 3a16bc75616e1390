-- Holds the kinds that the name $1 stands for in the guest $2, by the actor $3 with the note $4.
-- A stopped guest gets its provider's hold when it starts.
SELECT payonce.hold(k, $3, $4)
  FROM payonce.selected_kinds($1, $2) k
 WHERE k = $1 OR EXISTS (
	SELECT FROM payonce.alive_hosts() WHERE payonce.guest_of(owner) = payonce.guest_of(k))
