import java.util.Map;
import java.util.concurrent.atomic.AtomicInteger;
import org.apache.kafka.common.serialization.*;
import org.springframework.kafka.core.*;
import org.springframework.kafka.listener.*;
import org.springframework.kafka.transaction.KafkaTransactionManager;
import org.springframework.util.backoff.FixedBackOff;

/**
 * Copies the topic "input" to the topic "spring" until it is killed: java SpringCopier BROKERS. Two listeners run in transactions of
 * KafkaTransactionManager. Every tenth call throws after its copies have reached the brokers, so that its transaction is rolled back.
 */
public class SpringCopier {
    public static void main(String[] args) throws InterruptedException {
        String name = "spring";
        var producers = new DefaultKafkaProducerFactory<>(Map.of("bootstrap.servers", args[0]), new StringSerializer(), new StringSerializer());
        producers.setTransactionIdPrefix(name);
        var template = new KafkaTemplate<>(producers);
        var calls = new AtomicInteger();

        var properties = new ContainerProperties("input");
        properties.setGroupId(name);
        properties.setKafkaAwareTransactionManager(new KafkaTransactionManager<>(producers));
        properties.setMessageListener((BatchMessageListener<String, String>) records -> {
            for (var record : records) template.send(name, record.value());
            template.flush();
            if (calls.incrementAndGet() % 10 == 0) throw new IllegalStateException("on purpose");
        });

        var consumers = new DefaultKafkaConsumerFactory<>(Map.of("bootstrap.servers", args[0], "auto.offset.reset", "earliest",
            "isolation.level", "read_committed"), new StringDeserializer(), new StringDeserializer());
        var container = new ConcurrentMessageListenerContainer<>(consumers, properties);
        container.setConcurrency(2);
        container.setAfterRollbackProcessor(new DefaultAfterRollbackProcessor<>(new FixedBackOff(0, FixedBackOff.UNLIMITED_ATTEMPTS)));
        container.start();
        Thread.currentThread().join();
    }
}
