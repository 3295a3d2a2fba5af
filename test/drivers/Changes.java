// Reads pgoutput through JDBC as change data capture tools do: stores the position of the last commit,
// confirms it, and resumes from it after reconnecting.  Prints the first column of each committed
// insert, and exits after the value 0.
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.sql.Connection;
import java.sql.DriverManager;
import java.sql.SQLException;
import java.util.ArrayList;
import java.util.List;
import org.postgresql.PGConnection;
import org.postgresql.replication.LogSequenceNumber;
import org.postgresql.replication.PGReplicationStream;

public final class Changes {
	private static final int FIRST_VALUE = 9;	// in an Insert: type, table, 'N', columns, 't'
	private static final int COMMIT_END = 10;	// in a Commit: type, flags, position

	private static LogSequenceNumber position = LogSequenceNumber.INVALID_LSN;

	private static void read(Connection connection, String slot) throws SQLException {
		PGReplicationStream stream = connection.unwrap(PGConnection.class).getReplicationAPI().replicationStream().logical()
			.withSlotName(slot).withStartPosition(position)
			.withSlotOption("proto_version", 1).withSlotOption("publication_names", "p").start();
		List<String> values = new ArrayList<>();

		for (ByteBuffer data; (data = stream.read()) != null;) {
			ByteBuffer message = data.slice();

			if (message.get(0) == 'I') {
				values.add(StandardCharsets.UTF_8.decode(message.slice(FIRST_VALUE + 4, message.getInt(FIRST_VALUE))).toString());
			} else if (message.get(0) == 'C') {
				values.forEach(System.out::println);
				if (values.contains("0"))
					System.exit(0);
				values.clear();
				position = LogSequenceNumber.valueOf(message.getLong(COMMIT_END));
				stream.setFlushedLSN(position);
				stream.setAppliedLSN(position);
				stream.forceUpdateStatus();
			}
		}
	}

	public static void main(String[] arguments) throws InterruptedException {
		while (true) {
			try (Connection connection = DriverManager.getConnection(arguments[0])) {
				read(connection, arguments[1]);
			} catch (SQLException lost) {
				System.err.println(lost.getMessage());
			}
			Thread.sleep(200);
		}
	}
}
