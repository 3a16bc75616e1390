# shop.rb - takes an order:                 ruby shop.rb 17 '{"prompt": "a red fox"}'
# and waits for what comes of all orders:   ruby shop.rb
# Needs pg (Debian: ruby-pg) and shop.sql.
require "pg"

db = PG.connect(dbname: "payonce")
number, wish = ARGV
if wish
  db.transaction do             # the order and its task are there together, or neither is
    task = db.exec_params("SELECT payonce.enqueue('image', $1, dedupe_key => $2)",
                          [wish, "order #{number}"]).getvalue(0, 0)
    db.exec_params("INSERT INTO orders (number, task) VALUES ($1, $2)" \
                   " ON CONFLICT (number) DO NOTHING", [number, task])
  end
  exit
end

db.exec("LISTEN payonce_done")
loop do                         # looks before it waits: something came before we listened
  db.exec("UPDATE orders SET status = news.status, note = news.note" \
          " FROM news WHERE news.number = orders.number")
  db.wait_for_notify
end
