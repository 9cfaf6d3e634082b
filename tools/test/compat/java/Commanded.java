import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** Commanded obeys the commands that caching_test.go describes. Its arguments are BROKER RESET. */
public class Commanded {
    public static void main(String[] args) throws Exception {
        Map<String, Object> config = Map.of("bootstrap.servers", args[0], "enable.idempotence", true);
        var producer = new KafkaProducer<>(config, new StringSerializer(), new StringSerializer());
        var in = new BufferedReader(new InputStreamReader(System.in));
        for (String line; (line = in.readLine()) != null; ) {
            String[] words = line.split(" ");
            if (words[0].equals("produce")) {
                producer.send(new ProducerRecord<>(words[1], words[2]),
                    (stored, error) -> System.out.println(error == null ? "acked " + words[1] + " " + words[2] : "failed " + error));
            } else {
                new Thread(() -> consume(args[0], args[1], words[1], List.of(words).subList(2, words.length))).start();
            }
        }
        System.exit(0);
    }

    static void consume(String broker, String reset, String group, List<String> topics) {
        Map<String, Object> config = Map.of("bootstrap.servers", broker, "group.id", group, "auto.offset.reset", reset, "auto.commit.interval.ms", 200);
        try (var consumer = new KafkaConsumer<>(config, new StringDeserializer(), new StringDeserializer())) {
            consumer.subscribe(topics);
            while (true) {
                for (var record : consumer.poll(Duration.ofMillis(200))) {
                    System.out.println("read " + group + " " + record.topic() + " " + record.value());
                }
            }
        } catch (RuntimeException e) {
            System.out.println("failed " + group + " " + e);
        }
    }
}
