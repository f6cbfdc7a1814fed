<?php
$db = new PDO('sqlite:app.db');
$db->exec('CREATE TABLE people(id INTEGER PRIMARY KEY, name TEXT UNIQUE)');
$insert = $db->prepare('INSERT INTO people(name) VALUES(:name)');
foreach (['ada' => 'commit', "\xff\0" => 'rollBack', 'bob' => 'commit'] as $name => $end) {
    $db->beginTransaction();
    $insert->execute(['name' => $name]);
    echo $db->lastInsertId(), bin2hex($db->query('SELECT max(name) FROM people')->fetchColumn());
    $db->$end();
}
try {
    $insert->execute(['name' => 'ada']);
} catch (PDOException $error) {
    echo $error->getMessage();
}
$db->sqliteCreateFunction('backwards', 'strrev');
print_r($db->query('SELECT id, backwards(name) FROM people')->fetchAll());
print_r((new SQLite3('app.db'))->query('SELECT * FROM people')->fetchArray());
