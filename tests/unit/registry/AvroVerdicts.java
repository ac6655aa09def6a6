// Like verdicts.c, by Apache Avro.
import java.io.BufferedReader;
import java.io.InputStreamReader;
import org.apache.avro.Schema;
import org.apache.avro.SchemaCompatibility;

public class AvroVerdicts {
    public static void main(String[] args) {
        new BufferedReader(new InputStreamReader(System.in)).lines().forEach(line -> {
            String[] pair = line.split("\t");
            try {
                Schema reader = new Schema.Parser().parse(pair[0]);
                Schema writer = new Schema.Parser().parse(pair[1]);
                boolean fits = SchemaCompatibility.checkReaderWriterCompatibility(reader, writer)
                        .getType() == SchemaCompatibility.SchemaCompatibilityType.COMPATIBLE;
                System.out.println(fits + "\t" + reader);
            } catch (RuntimeException e) {
                System.out.println("error\t" + e);
            }
        });
    }
}
