import java.sql.DriverManager;

class Jdbc {
    public static void main(String[] arguments) throws Exception {
        try (var db = DriverManager.getConnection("jdbc:sqlite:app.db"); var statement = db.createStatement()) {
            statement.execute("CREATE TABLE people(id INTEGER PRIMARY KEY, name TEXT NOT NULL)");
            db.setAutoCommit(false);
            var insert = db.prepareStatement("INSERT INTO people(name) VALUES(?)");
            for (var name : new String[] {"ada", "bob"}) {
                insert.setString(1, name);
                insert.addBatch();
            }
            insert.executeBatch();
            db.commit();
            System.out.println(statement.executeUpdate("DELETE FROM people"));
            db.rollback();
            for (var rows = statement.executeQuery("SELECT * FROM people"); rows.next();)
                System.out.println(rows.getString("name") + rows.getMetaData().isNullable(2));
            for (var rows = db.getMetaData().getColumns(null, null, "people", "%"); rows.next();)
                System.out.println(rows.getString("COLUMN_NAME"));
        }
    }
}
