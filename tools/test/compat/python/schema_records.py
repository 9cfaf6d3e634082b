"""schema_records.py MILLRACE BROKER REGISTRY writes records with Confluent's serializers, and compares what millrace consume prints."""
import datetime, decimal, importlib, json, os, subprocess, sys, tempfile, uuid

from confluent_kafka import Producer
from confluent_kafka.schema_registry import Schema, SchemaReference, SchemaRegistryClient, header_schema_id_serializer
from confluent_kafka.schema_registry.avro import AvroSerializer
from confluent_kafka.schema_registry.json_schema import JSONSerializer
from confluent_kafka.schema_registry.protobuf import ProtobufSerializer
from confluent_kafka.serialization import MessageField, SerializationContext
from google.type import money_pb2

MILLRACE, BROKER, REGISTRY = sys.argv[1:]
registry, producer = SchemaRegistryClient({"url": REGISTRY}), Producer({"bootstrap.servers": BROKER})
NOON = datetime.datetime(2026, 1, 31, 12, 0, 0, 250000, datetime.timezone.utc)


def reference(name, subject, text, kind):
    registry.register_schema(subject, Schema(text, kind))
    return SchemaReference(name, subject, registry.get_latest_version(subject).version)


def check(topic, serializer, value, name, want):
    key = AvroSerializer(registry, '"string"')("customer-7", SerializationContext(topic, MessageField.KEY))
    headers = []
    producer.produce(topic, serializer(value, SerializationContext(topic, MessageField.VALUE, headers)), key, headers=headers)
    assert bool(headers) == topic.endswith("-header")
    assert producer.flush(60) == 0
    out = subprocess.check_output([MILLRACE, "consume", topic, "-b", BROKER, "--from", "-1", "-e", "--json", "--schema-registry", REGISTRY])
    got = json.loads(out, parse_float=str)
    if isinstance(counts := got.get("value_json", {}).get("counts"), list):  # Karapace stores the map of a descriptor as a repeated field
        got["value_json"]["counts"] = {entry["key"]: entry["value"] for entry in counts}
    assert (got.get("key_json"), got["value_schema"].get("name"), got.get("value_json")) == ("customer-7", name, want), got
    print("ok", topic)


def check_both(topic, make_serializer, *args):
    """Checks a value with the schema's id in its first bytes, and with the GUID in a header if the registry has GUIDs."""
    check(topic, make_serializer({}), *args)
    if registry.get_latest_version(topic + "-value").guid:
        check(topic + "-header", make_serializer({"schema.id.serializer": header_schema_id_serializer}), *args)


def avro():
    address = json.dumps({"type": "record", "name": "Address", "namespace": "shop", "fields": [{"name": "city", "type": "string"}]})
    fields = {
        "id": "long", "status": {"type": "enum", "name": "Status", "symbols": ["NEW", "SHIPPED"]}, "to": "shop.Address", "note": ["null", "string"],
        "total": {"type": "bytes", "logicalType": "decimal", "precision": 9, "scale": 2}, "at": {"type": "long", "logicalType": "timestamp-millis"},
        "day": {"type": "int", "logicalType": "date"}, "trace": {"type": "string", "logicalType": "uuid"},
        "weights": {"type": "map", "values": {"type": "array", "items": "double"}}, "blob": "bytes",
    }
    order = json.dumps({"type": "record", "name": "Order", "namespace": "shop", "fields": [{"name": n, "type": t} for n, t in fields.items()]})
    same = {"id": 2**62 + 1, "status": "SHIPPED", "to": {"city": "Köln"}, "note": "<b>Müller</b>\x1b[31m\x9b"}
    schema = Schema(order, "AVRO", [reference("shop.Address", "address", address, "AVRO")])
    check_both("avro-orders", lambda conf: AvroSerializer(registry, schema, conf=conf),
          same | {"total": decimal.Decimal("-19.90"), "at": NOON, "day": NOON.date(), "trace": uuid.UUID(int=1), "weights": {"a": [1.5]}, "blob": b"\xff"},
          "shop.Order",
          same | {"total": "-19.90", "at": "2026-01-31T12:00:00.25Z", "day": "2026-01-31", "trace": str(uuid.UUID(int=1)), "weights": {"a": ["1.5"]}, "blob": "/w=="})


def protobuf(work):
    files = {
        "shop/address.proto": 'syntax = "proto3"; package shop; message Address { string city = 1; }',
        "shop/order.proto": '''syntax = "proto3"; package shop;
            import "shop/address.proto"; import "google/protobuf/timestamp.proto"; import "google/type/money.proto";
            message Unused { int32 n = 1; }
            message Order {
              int64 order_id = 1; Address to = 2; google.protobuf.Timestamp at = 3; google.type.Money total = 4; map<string, int32> counts = 5; bool paid = 6;
              message Line { string sku = 1; repeated sint32 sizes = 2; }
            }''',
    }
    os.mkdir(f"{work}/shop")
    for path, text in files.items():
        with open(f"{work}/{path}", "w") as f:
            f.write(text)
    google = os.path.dirname(os.path.dirname(os.path.dirname(money_pb2.__file__)))
    subprocess.check_call([sys.executable, "-m", "grpc_tools.protoc", "-I.", "-I" + google, "--python_out=.", *files], cwd=work)
    sys.path.append(work)
    Order = importlib.import_module("shop.order_pb2").Order
    same = {"to": {"city": "Köln"}, "counts": {"a": 1}}
    check("protobuf-orders", ProtobufSerializer(Order, registry), Order(order_id=7, at=NOON, total={"currency_code": "EUR", "units": 19}, **same), "shop.Order",
          same | {"order_id": "7", "at": "2026-01-31T12:00:00.250Z", "total": {"currency_code": "EUR", "units": "19", "nanos": 0}, "paid": False})
    line = {"sku": "mug", "sizes": [-1, 2]}
    check_both("protobuf-lines", lambda conf: ProtobufSerializer(Order.Line, registry, conf), Order.Line(**line), "shop.Order.Line", line)


def json_schema():
    customer = json.dumps({"title": "Customer", "type": "object", "properties": {"name": {"type": "string"}}})
    value = {"name": "Müller"}
    check_both("json-customers", lambda conf: JSONSerializer(customer, registry, conf=conf), value, "Customer", value)


avro()
json_schema()
with tempfile.TemporaryDirectory() as directory:
    protobuf(directory)
