import java.util.HashMap;
import java.util.Map;
import java.util.concurrent.Future;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.locks.LockSupport;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerConfig;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.ByteArraySerializer;

/** AdviceLoad is adviceload for the Java client. Its arguments are BROKER TOPIC STYLE CALLERS KEYS RATE [NAME=VALUE...]. */
public class AdviceLoad {
    static final byte[] VALUE = String.format("%-100s", "{\"order\":1234567,\"customer\":\"c-0000042\",\"state\":\"paid\"}").getBytes();
    static final Map<String, Object> config = new HashMap<>();
    static final AtomicLong sent = new AtomicLong();
    static volatile boolean ready;
    static String topic;
    static int keys, rate;

    public static void main(String[] args) throws Exception {
        config.put("bootstrap.servers", args[0]);
        topic = args[1];
        String style = args[2];
        keys = Integer.parseInt(args[4]);
        rate = Integer.parseInt(args[5]);
        for (int i = 6; i < args.length; i++) {
            String[] setting = args[i].split("=");
            if (!ProducerConfig.configNames().contains(setting[0])) throw new IllegalArgumentException("the setting " + args[i] + " is unknown");
            config.put(setting[0], setting[1]);
        }
        if (style.startsWith("transaction")) config.put("transactional.id", topic);
        while (style.equals("producer")) {
            try (var producer = open()) {
                send(producer).get();
            }
        }
        var producer = open();
        if (style.startsWith("transaction")) producer.initTransactions();
        for (int i = 0; i < Integer.parseInt(args[3]); i++) {
            new Thread(() -> {
                try {
                    for (long began = System.nanoTime(); ; ) step(producer, style, began);
                } catch (Exception e) {
                    fail(e);
                }
            }).start();
        }
    }

    static void step(KafkaProducer<byte[], byte[]> producer, String style, long began) throws Exception {
        switch (style) {
            case "sync", "callers" -> send(producer).get();
            case "async" -> {
                if (rate > 0) LockSupport.parkNanos(began + sent.get() * 1_000_000_000 / rate - System.nanoTime());
                send(producer);
            }
            case "transaction" -> transaction(producer, 1);
            case "transactions" -> transaction(producer, 1000);
            default -> throw new IllegalArgumentException("there is no style " + style);
        }
    }

    static void transaction(KafkaProducer<byte[], byte[]> producer, int records) {
        producer.beginTransaction();
        long began = System.nanoTime();
        for (int n = 0; n < records && System.nanoTime() - began < 100_000_000; n++) send(producer);
        producer.flush(); // without it the client's commit can overtake the records; see docs/transactions.md
        producer.commitTransaction();
    }

    static KafkaProducer<byte[], byte[]> open() {
        return new KafkaProducer<>(config, new ByteArraySerializer(), new ByteArraySerializer());
    }

    static Future<?> send(KafkaProducer<byte[], byte[]> producer) {
        long n = sent.incrementAndGet();
        return producer.send(new ProducerRecord<>(topic, keys == 0 ? null : Long.toString(n % keys).getBytes(), VALUE), (stored, error) -> {
            if (error != null) fail(error);
            if (!ready) System.out.println("ready");
            ready = true;
        });
    }

    static void fail(Exception e) {
        e.printStackTrace();
        Runtime.getRuntime().halt(1);
    }
}
