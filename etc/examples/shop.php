<?php
// shop.php - takes an order:                php shop.php 17 '{"prompt": "a red fox"}'
// and waits for what comes of all orders:   php shop.php
// Needs PDO for PostgreSQL (Debian: php-cli and php-pgsql) and shop.sql.
$db = new PDO("pgsql:dbname=payonce");

if ($argc > 2) {
    [, $number, $wish] = $argv;
    $db->beginTransaction();    // the order and its task are there together, or neither is
    $task = $db->prepare("SELECT payonce.enqueue('image', ?, dedupe_key => ?)");
    $task->execute([$wish, "order $number"]);
    $db->prepare("INSERT INTO orders (number, task) VALUES (?, ?) ON CONFLICT (number) DO NOTHING")
        ->execute([$number, $task->fetchColumn()]);
    $db->commit();
    exit;
}

$db->exec("LISTEN payonce_done");
while (true) {                  // looks before it waits: something came before we listened
    $db->exec("UPDATE orders SET status = news.status, note = news.note" .
        " FROM news WHERE news.number = orders.number");
    $db->pgsqlGetNotify(PDO::FETCH_ASSOC, 60000);
}
