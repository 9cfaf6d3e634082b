import java.io.*;
import java.util.List;
import org.apache.kafka.common.security.kerberos.*;

/** Reads lines of "RULES PRINCIPAL" and prints Kafka's user name for each, or nothing. The default realm is A. */
public class ShortNames {
    public static void main(String[] args) {
        new BufferedReader(new InputStreamReader(System.in)).lines().forEach(line -> {
            String[] part = line.split(" ");
            String name = "";
            try {
                name = KerberosShortNamer.fromUnparsedRules("A", List.of(part[0].split(","))).shortName(KerberosName.parse(part[1]));
            } catch (IOException | RuntimeException refused) {
                // the line stays empty
            }
            System.out.println(name);
        });
    }
}
