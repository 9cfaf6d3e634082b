import com.google.protobuf.DescriptorProtos.FileDescriptorProto;
import com.google.protobuf.Descriptors.FileDescriptor;
import com.google.protobuf.DynamicMessage;
import com.google.protobuf.Message;
import com.google.protobuf.TextFormat;
import com.google.protobuf.TimestampProto;
import com.google.protobuf.util.JsonFormat;
import io.apicurio.registry.serde.avro.AvroKafkaSerializer;
import io.apicurio.registry.serde.protobuf.ProtobufKafkaSerializer;
import java.util.HashMap;
import java.util.Map;
import org.apache.avro.Schema;
import org.apache.avro.generic.GenericRecordBuilder;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.Serializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** ApicurioRecords writes with Apicurio's serializers in each of their formats. Its arguments are BROKER REGISTRY v2|v3. */
public class ApicurioRecords {
    static final String AVRO = """
        {"type": "record", "name": "Order", "namespace": "shop", "fields": [{"name": "id", "type": "long"},
          {"name": "to", "type": {"type": "record", "name": "Address", "fields": [{"name": "city", "type": "string"}]}}]}""";
    static final String PROTOBUF = """
        name: "shop/order.proto" syntax: "proto3" package: "shop" dependency: "google/protobuf/timestamp.proto"
        message_type { name: "Order" field { name: "sku" number: 1 type: TYPE_STRING } }
        message_type { name: "Refund"
          field { name: "why" number: 1 type: TYPE_STRING }
          field { name: "at" number: 2 type: TYPE_MESSAGE type_name: ".google.protobuf.Timestamp" }
          field { name: "counts" number: 3 label: LABEL_REPEATED type: TYPE_MESSAGE type_name: ".shop.Refund.CountsEntry" }
          field { name: "cents" number: 4 label: LABEL_REPEATED type: TYPE_SINT64 }
          nested_type { name: "CountsEntry" options { map_entry: true }
            field { name: "key" number: 1 type: TYPE_STRING } field { name: "value" number: 2 type: TYPE_INT32 } } }""";

    static String[] args;

    public static void main(String[] arguments) throws Exception {
        args = arguments;
        Schema order = new Schema.Parser().parse(AVRO);
        var address = new GenericRecordBuilder(order.getField("to").schema()).set("city", "Bonn").build();
        var avro = new GenericRecordBuilder(order).set("id", 7L).set("to", address).build();

        var file = FileDescriptor.buildFrom(TextFormat.parse(PROTOBUF, FileDescriptorProto.class), new FileDescriptor[] {TimestampProto.getDescriptor()});
        String refund = "{\"why\": \"late\", \"at\": \"2026-01-31T12:00:00Z\", \"counts\": {\"a\": 1}, \"cents\": [\"-5\"]}";
        var builder = DynamicMessage.newBuilder(file.findMessageTypeByName("Refund"));
        JsonFormat.parser().merge(refund, builder);

        Map<String, Map<String, String>> formats = Map.of(
            "default", Map.of(),
            "prefix", Map.of("headers.enabled", "false"),
            "global-header", Map.of("headers.enabled", "true", "use-id", "globalId"),
            "content-header", Map.of("headers.enabled", "true", "use-id", "contentId"),
            "json", Map.of("headers.enabled", "true", "avro.encoding", "JSON"),
            "indexes", Map.of("serde.send-indexes", "true", "serde.send-type-ref", "false"),
            "name-and-indexes", Map.of("serde.send-indexes", "true"));
        for (var format : formats.entrySet()) {
            write("avro-" + format.getKey(), new AvroKafkaSerializer<>(), format.getValue(), avro, avro.toString());
            write("protobuf-" + format.getKey(), new ProtobufKafkaSerializer<Message>(), format.getValue(), builder.build(), refund);
        }
        System.exit(0); // the client of the registry leaves threads behind
    }

    static <T> void write(String topic, Serializer<T> serializer, Map<String, String> settings, T value, String want) throws Exception {
        Map<String, Object> config = new HashMap<>(Map.of("apicurio.registry.url", args[1] + "/apis/registry/" + args[2], "apicurio.registry.auto-register", "true"));
        settings.forEach((name, setting) -> config.put("apicurio.registry." + name, setting));
        serializer.configure(config, false);
        try (var producer = new KafkaProducer<>(Map.<String, Object>of("bootstrap.servers", args[0]), new StringSerializer(), serializer)) {
            producer.send(new ProducerRecord<>(topic, value)).get();
        }
        System.out.println("want " + topic + " " + want);
    }
}
