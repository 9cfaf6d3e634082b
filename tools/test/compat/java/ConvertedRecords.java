import io.apicurio.registry.utils.converter.AvroConverter;
import java.math.BigDecimal;
import java.util.Date;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.header.internals.RecordHeaders;
import org.apache.kafka.common.serialization.ByteArraySerializer;
import org.apache.kafka.connect.data.Decimal;
import org.apache.kafka.connect.data.Schema;
import org.apache.kafka.connect.data.SchemaBuilder;
import org.apache.kafka.connect.data.Struct;
import org.apache.kafka.connect.data.Timestamp;

/** ConvertedRecords writes a change event with Apicurio's converter for Kafka Connect. Its arguments are BROKER REGISTRY. */
public class ConvertedRecords {
    public static void main(String[] args) throws Exception {
        Schema row = SchemaBuilder.struct().name("db.shop.orders.Value").optional()
            .field("id", Schema.INT16_SCHEMA)
            .field("price", Decimal.builder(2).parameter("connect.decimal.precision", "10").optional().build())
            .field("number", Decimal.builder(127).build()) // Oracle's NUMBER, as the JDBC connector describes it
            .field("at", Timestamp.SCHEMA)
            .field("state", SchemaBuilder.string().optional().defaultValue("new").build())
            .field("sizes", SchemaBuilder.map(Schema.INT32_SCHEMA, SchemaBuilder.array(Schema.INT8_SCHEMA).build()).build())
            .build();
        Schema envelope = SchemaBuilder.struct().name("db.shop.orders.Envelope").field("before", row).field("after", row).field("op", Schema.STRING_SCHEMA).build();
        Struct after = new Struct(row).put("id", (short) 7).put("price", new BigDecimal("19.99")).put("number", BigDecimal.valueOf(12345, 127))
            .put("at", new Date(1769860800000L)).put("state", "paid").put("sizes", Map.of(1, List.of((byte) 2)));
        String want = "{'before': null, 'op': 'c', 'after': {'id': 7, 'price': 19.99, 'number': 'MDk=', 'at': '2026-01-31T12:00:00Z', 'state': 'paid',"
            + " 'sizes': [{'key': 1, 'value': [2]}]}}";

        try (var producer = new KafkaProducer<>(Map.<String, Object>of("bootstrap.servers", args[0]), new ByteArraySerializer(), new ByteArraySerializer())) {
            Map<String, Map<String, String>> formats = Map.of(
                "headers", Map.of(),
                "prefix", Map.of("headers.enabled", "false"),
                "as-confluent", Map.of("headers.enabled", "false", "as-confluent", "true", "use-id", "contentId"));
            for (var format : formats.entrySet()) {
                Map<String, Object> config = new HashMap<>(Map.of("apicurio.registry.url", args[1] + "/apis/registry/v2", "apicurio.registry.auto-register", "true"));
                format.getValue().forEach((name, setting) -> config.put("apicurio.registry." + name, setting));
                var converter = new AvroConverter<>();
                converter.configure(config, false);
                var headers = new RecordHeaders();
                byte[] value = converter.fromConnectData(format.getKey(), headers, envelope, new Struct(envelope).put("after", after).put("op", "c"));
                producer.send(new ProducerRecord<byte[], byte[]>(format.getKey(), null, null, value, headers)).get();
                System.out.println("want " + format.getKey() + " " + want.replace('\'', '"'));
            }
        }
        System.exit(0); // the client of the registry leaves threads behind
    }
}
