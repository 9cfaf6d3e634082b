import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import com.fasterxml.jackson.databind.node.ObjectNode;
import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.util.Map;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.ByteArraySerializer;

/** Load is an idempotent producer for tools/test/chaos, with the messages of rdkafkaload's producer. Its arguments are -b HOST:PORT. */
public class Load {
    public static void main(String[] args) throws Exception {
        Map<String, Object> config = Map.of("bootstrap.servers", args[1], "enable.idempotence", true, "delivery.timeout.ms", Integer.MAX_VALUE);
        ObjectMapper json = new ObjectMapper();
        BufferedReader in = new BufferedReader(new InputStreamReader(System.in));
        try (var producer = new KafkaProducer<>(config, new ByteArraySerializer(), new ByteArraySerializer())) {
            for (String line; (line = in.readLine()) != null; ) {
                JsonNode m = json.readTree(line);
                ObjectNode outcome = json.createObjectNode().put("id", m.get("id").asLong());
                producer.send(
                    new ProducerRecord<>(m.get("topic").asText(), m.get("partition").asInt(), null, m.get("value").binaryValue()),
                    (stored, error) -> System.out.println(error == null ? outcome.put("offset", stored.offset()) : outcome.put("error", error.toString())));
            }
        }
    }
}
