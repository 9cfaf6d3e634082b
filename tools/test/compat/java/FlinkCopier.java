import java.util.Map;
import org.apache.flink.api.common.eventtime.WatermarkStrategy;
import org.apache.flink.api.common.functions.MapFunction;
import org.apache.flink.api.common.serialization.SimpleStringSchema;
import org.apache.flink.api.common.state.CheckpointListener;
import org.apache.flink.configuration.Configuration;
import org.apache.flink.connector.base.DeliveryGuarantee;
import org.apache.flink.connector.kafka.sink.*;
import org.apache.flink.connector.kafka.source.KafkaSource;
import org.apache.flink.connector.kafka.source.enumerator.initializer.OffsetsInitializer;
import org.apache.flink.streaming.api.environment.StreamExecutionEnvironment;

/**
 * Copies the topic "input" with two exactly-once sinks until it is killed: java FlinkCopier BROKERS REST-PORT BLOB-PORT. The sinks
 * differ in how they name transactions and find those that a failure has left open. Each writes to the topic of its strategy's name.
 */
public class FlinkCopier {
    public static void main(String[] args) throws Exception {
        var flink = StreamExecutionEnvironment.createLocalEnvironment(2, Configuration.fromMap(Map.of(
            "rest.bind-address", "127.0.0.1", "rest.bind-port", args[1], "jobmanager.bind-host", "127.0.0.1", "blob.server.port", args[2],
            "execution.checkpointing.interval", "500ms",
            "restart-strategy.type", "fixed-delay", "restart-strategy.fixed-delay.attempts", "1000", "restart-strategy.fixed-delay.delay", "100ms")));
        var source = KafkaSource.<String>builder().setBootstrapServers(args[0]).setTopics("input").setGroupId("flink")
            .setStartingOffsets(OffsetsInitializer.earliest()).setValueOnlyDeserializer(new SimpleStringSchema()).build();
        var records = flink.fromSource(source, WatermarkStrategy.noWatermarks(), "input").map(new Saboteur());
        records.sinkTo(sink(args[0], "incrementing", TransactionNamingStrategy.INCREMENTING));
        records.sinkTo(sink(args[0], "pooling", TransactionNamingStrategy.POOLING));
        flink.execute();
    }

    static KafkaSink<String> sink(String brokers, String name, TransactionNamingStrategy naming) {
        return KafkaSink.<String>builder().setBootstrapServers(brokers)
            .setRecordSerializer(KafkaRecordSerializationSchema.<String>builder().setTopic(name).setValueSerializationSchema(new SimpleStringSchema()).build())
            .setDeliveryGuarantee(DeliveryGuarantee.EXACTLY_ONCE).setTransactionalIdPrefix(name).setTransactionNamingStrategy(naming)
            .setProperty("transaction.timeout.ms", "900000") // Flink's default of an hour is above the broker's limit
            .build();
    }

    /**
     * Fails the job in the middle of a transaction, once it has completed a few checkpoints. The sinks then commit the transactions
     * of the last checkpoint again, from new producers, and abort the later ones.
     */
    public static class Saboteur implements MapFunction<String, String>, CheckpointListener {
        int checkpoints, recordsSince;

        @Override
        public void notifyCheckpointComplete(long id) {
            checkpoints++;
        }

        @Override
        public String map(String value) {
            if (checkpoints >= 5 && ++recordsSince > 10) throw new IllegalStateException("on purpose");
            return value;
        }
    }
}
