import java.io.File;
import java.util.Map;
import org.apache.flink.api.common.eventtime.WatermarkStrategy;
import org.apache.flink.api.common.serialization.SimpleStringSchema;
import org.apache.flink.api.common.typeinfo.Types;
import org.apache.flink.configuration.Configuration;
import org.apache.flink.connector.base.DeliveryGuarantee;
import org.apache.flink.connector.kafka.sink.*;
import org.apache.flink.connector.kafka.source.KafkaSource;
import org.apache.flink.connector.kafka.source.enumerator.initializer.OffsetsInitializer;
import org.apache.flink.core.execution.SavepointFormatType;
import org.apache.flink.streaming.api.environment.StreamExecutionEnvironment;

/**
 * Counts the records of "flink-in", and writes each count exactly once to "flink-out": java FlinkCounter BROKERS DIRECTORY REST-PORT
 * BLOB-PORT. It begins at the savepoint in the directory if there is one, and stops with a savepoint when its input is closed.
 */
public class FlinkCounter {
    public static void main(String[] args) throws Exception {
        var settings = Configuration.fromMap(Map.of(
            "rest.bind-address", "127.0.0.1", "rest.bind-port", args[2], "jobmanager.bind-host", "127.0.0.1", "blob.server.port", args[3],
            "execution.checkpointing.interval", "1s", "restart-strategy.type", "none"));
        for (File savepoint : new File(args[1]).listFiles()) settings.setString("execution.state-recovery.path", savepoint.toURI().toString());
        var flink = StreamExecutionEnvironment.createLocalEnvironment(1, settings);
        var source = KafkaSource.<String>builder().setBootstrapServers(args[0]).setTopics("flink-in").setGroupId("flink")
            .setStartingOffsets(OffsetsInitializer.earliest()).setValueOnlyDeserializer(new SimpleStringSchema()).build();
        var sink = KafkaSink.<String>builder().setBootstrapServers(args[0])
            .setRecordSerializer(KafkaRecordSerializationSchema.<String>builder().setTopic("flink-out").setValueSerializationSchema(new SimpleStringSchema()).build())
            .setDeliveryGuarantee(DeliveryGuarantee.EXACTLY_ONCE).setTransactionalIdPrefix("flink")
            .setProperty("transaction.timeout.ms", "900000") // Flink's default of an hour is above the broker's limit
            .build();
        flink.fromSource(source, WatermarkStrategy.noWatermarks(), "input")
            .map(value -> 1L).returns(Types.LONG).keyBy(one -> 0, Types.INT).reduce((a, b) -> a + b)
            .map(count -> count.toString()).returns(Types.STRING).sinkTo(sink);
        var job = flink.executeAsync();
        job.getJobExecutionResult().exceptionally(e -> {
            e.printStackTrace();
            Runtime.getRuntime().halt(1);
            return null;
        });
        System.in.readAllBytes();
        job.stopWithSavepoint(false, new File(args[1]).toURI().toString(), SavepointFormatType.CANONICAL).get();
        System.exit(0);
    }
}
