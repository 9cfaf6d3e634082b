import java.io.FileReader;
import java.time.Duration;
import java.util.*;
import java.util.concurrent.TimeUnit;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.*;
import org.apache.kafka.common.serialization.*;

/**
 * A producer and a consumer log in again on their open connections (KIP-368) while records pass: java Reauthentication.java FILE TOPIC TIMES, with
 * the clients' settings in FILE. It ends well when each has done so TIMES times, has opened no connection meanwhile, and no record was lost or doubled.
 */
public class Reauthentication {
    static double total(Map<MetricName, ? extends Metric> metrics, String name) {
        return metrics.values().stream().filter(m -> m.metricName().name().equals(name) && m.metricName().tags().size() == 1)
            .mapToDouble(m -> (double) m.metricValue()).sum();
    }

    static void check(boolean ok, String what) {
        if (!ok) throw new IllegalStateException(what);
    }

    public static void main(String[] args) throws Exception {
        Properties settings = new Properties();
        try (FileReader file = new FileReader(args[0])) { settings.load(file); }
        String topic = args[1];
        int times = Integer.parseInt(args[2]);
        settings.put("group.id", "reauthentication");
        settings.put("auto.offset.reset", "earliest");
        settings.put("retries", "0"); // a request that a disconnect cuts off is an error
        settings.put("enable.idempotence", "false");
        long end = System.nanoTime() + TimeUnit.SECONDS.toNanos(90);
        try (var producer = new KafkaProducer<>(settings, new IntegerSerializer(), new StringSerializer());
             var consumer = new KafkaConsumer<>(settings, new IntegerDeserializer(), new StringDeserializer())) {
            consumer.subscribe(List.of(topic));
            List<Map<MetricName, ? extends Metric>> both = List.of(producer.metrics(), consumer.metrics());
            int sent = 0, received = 0;
            double[] opened = null; // connections of each, once both are at work
            while (both.stream().anyMatch(m -> total(m, "successful-reauthentication-total") < times) || received < sent) {
                check(System.nanoTime() < end, "after " + sent + " records, " + received + " received, logged in again: "
                    + both.stream().map(m -> total(m, "successful-reauthentication-total")).toList());
                if (both.stream().anyMatch(m -> total(m, "successful-reauthentication-total") < times)) {
                    producer.send(new ProducerRecord<>(topic, 0, sent++, "x")).get();
                }
                for (var record : consumer.poll(Duration.ofMillis(20))) {
                    check(record.key() == received, "record " + record.key() + " instead of " + received);
                    received++;
                }
                if (received > 0) consumer.commitSync();
                if (opened == null && received > 0) opened = both.stream().mapToDouble(m -> total(m, "connection-creation-total")).toArray();
            }
            for (int i = 0; i < both.size(); i++) {
                check(opened[i] > 0, "no connection was counted");
                check(total(both.get(i), "failed-reauthentication-total") == 0, "a login failed");
                check(total(both.get(i), "connection-creation-total") == opened[i], "connections were opened: " + total(both.get(i), "connection-creation-total") + " instead of " + opened[i]);
                check(total(both.get(i), "connection-close-total") == 0, "connections were closed: " + total(both.get(i), "connection-close-total"));
            }
            System.out.println(sent + " records, logged in again: " + both.stream().map(m -> total(m, "successful-reauthentication-total")).toList());
        }
    }
}
