// Prints the number of rows, and then inserts one for each line of input.
const db = require("better-sqlite3")("app.db");
const print = () => console.log(String(db.prepare("SELECT count(*) FROM t").pluck().get()));

db.pragma("journal_mode = WAL");
print();
require("readline").createInterface({ input: process.stdin }).on("line", () => {
  db.prepare("INSERT INTO t VALUES(randomblob(3000))").run();
  print();
});
