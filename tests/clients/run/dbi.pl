use strict;
use DBI;

my $db = DBI->connect('dbi:SQLite:app.db', '', '', {RaiseError => 1, PrintError => 0, AutoCommit => 0});
$db->do('CREATE TABLE people(id INTEGER PRIMARY KEY, name TEXT UNIQUE)');
my $insert = $db->prepare('INSERT INTO people(name) VALUES(?)');
print $insert->execute($_), $db->last_insert_id for qw(ada bob);
$db->commit;
eval { $insert->execute('ada') } or print $db->errstr;
print $db->do('DELETE FROM people');
$db->rollback;
print @{$db->selectcol_arrayref("SELECT name FROM people WHERE name REGEXP '^b' ORDER BY name COLLATE perl")};
print $db->primary_key(undef, undef, 'people');
$db->disconnect;
