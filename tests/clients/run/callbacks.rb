# Ruby reads column names before the first step, and its exceptions leave SQLite by longjmp().
require "sqlite3"

other = SQLite3::Database.new("app.db")
other.execute_batch("CREATE TABLE t(a, b); INSERT INTO t VALUES(1, 2)")
SQLite3::Database.new("app.db").execute("SELECT * FROM t")
other.execute("ALTER TABLE t DROP a")
db = SQLite3::Database.new("app.db")
p db.execute2("SELECT * FROM t")

db.define_function("fail") { |_| raise "failed" }
db.define_function("same") { |value| value }
["SELECT fail(b) FROM t", "UPDATE t SET b = fail(b)", "INSERT INTO t VALUES(fail(1))"].each do |sql|
  db.execute(sql) rescue p $!
  other.execute("INSERT INTO t VALUES(3)")
  db.transaction do
    db.execute("UPDATE t SET b = same(b) + 1")
    db.execute(sql) rescue p $!
  end
  p db.execute("SELECT same(b) FROM t")
end
db.close
