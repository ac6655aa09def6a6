// Confluent's Java client with Avro, as Flink ships it, for serializers_test.
import java.nio.ByteBuffer;
import java.util.HexFormat;
import java.util.List;
import java.util.Scanner;
import org.apache.flink.avro.registry.confluent.shaded.io.confluent.kafka.schemaregistry.avro.*;
import org.apache.flink.avro.registry.confluent.shaded.io.confluent.kafka.schemaregistry.client.*;
import org.apache.flink.avro.shaded.org.apache.avro.generic.*;
import org.apache.flink.avro.shaded.org.apache.avro.io.DecoderFactory;

public class Client {
    public static void main(String[] args) throws Exception {
        var client = new CachedSchemaRegistryClient(List.of(args[0].split(",")), 100);
        for (Scanner lines = new Scanner(System.in); lines.hasNextLine();) {
            String[] words = lines.nextLine().split(" ", 4);
            if (words[0].equals("write")) {
                int id = client.register(words[2] + "-value", new AvroSchema(words[3]));
                System.out.printf("00%08x0e%n", id);
                continue;
            }
            byte[] data = HexFormat.of().parseHex(words[3]);
            var schema = (AvroSchema) client.getSchemaById(ByteBuffer.wrap(data).getInt(1));
            var decoder = DecoderFactory.get().binaryDecoder(data, 5, data.length - 5, null);
            var reader = new GenericDatumReader<GenericRecord>(schema.rawSchema());
            System.out.println(reader.read(null, decoder).get("id"));
        }
    }
}
