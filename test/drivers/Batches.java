import java.io.File;
import java.sql.Connection;
import java.sql.DriverManager;
import java.sql.PreparedStatement;
import java.sql.SQLException;

/**
 * Inserts numbers through one JDBC connection until a file exists, and prints how many.
 * Arguments: URL, that file. Only transaction blocks are retried, and only after 40001.
 */
class Batches {
    public static void main(String[] args) throws SQLException {
        Connection connection = DriverManager.getConnection(args[0]);
        PreparedStatement insert = connection.prepareStatement("INSERT INTO t VALUES ('JDBC', ?)");
        int n = 0;

        while (!new File(args[1]).exists()) {
            connection.setAutoCommit(true);
            insert.setInt(1, n);
            n += insert.executeUpdate();
            connection.setAutoCommit(false);
            try {
                for (int i = 0; i < 3; i++) {
                    insert.setInt(1, n + i);
                    insert.addBatch();
                }
                insert.executeBatch();
                connection.commit();
                n += 3;
            } catch (SQLException e) {
                if (!"40001".equals(e.getSQLState()))
                    throw e;
                connection.rollback();
            }
        }
        System.out.println(n);
    }
}
