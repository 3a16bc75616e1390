# shop.py - takes an order:                 python3 shop.py 17 '{"prompt": "a red fox"}'
# and waits for what comes of all orders:   python3 shop.py
# Needs psycopg 3 (Debian: python3-psycopg) and shop.sql.
import sys, psycopg

db = psycopg.connect("dbname=payonce", autocommit=True)

def look():
    db.execute("UPDATE orders SET status = news.status, note = news.note"
               " FROM news WHERE news.number = orders.number")

if len(sys.argv) > 2:
    number, wish = sys.argv[1:]
    with db.transaction():      # the order and its task are there together, or neither is
        task, = db.execute("SELECT payonce.enqueue('image', %s, dedupe_key => %s)",
                           [wish, f"order {number}"]).fetchone()
        db.execute("INSERT INTO orders (number, task) VALUES (%s, %s)"
                   " ON CONFLICT (number) DO NOTHING", [number, task])
    sys.exit()

# psycopg drops notifications that come during another statement: this one only listens.
ear = psycopg.connect("dbname=payonce", autocommit=True)
ear.execute("LISTEN payonce_done")
look()                          # what came before we listened
for _ in ear.notifies():
    look()
