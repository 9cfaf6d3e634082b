"""schema_seeds.py MILLRACE BROKER REGISTRY SEEDS compares millrace consume with Apache Avro and protobuf on seeded schemas and records."""
import base64, datetime, decimal, io, json, math, random, struct, subprocess, sys, tempfile, warnings

import avro.io, avro.schema
from confluent_kafka import Producer
from confluent_kafka.schema_registry import Schema, SchemaRegistryClient
from google.protobuf import descriptor_pb2, descriptor_pool, json_format, message_factory
from google.protobuf.descriptor import FieldDescriptor as Field

MILLRACE, BROKER, REGISTRY, SEEDS = sys.argv[1:]
RECORDS = 10  # of each schema
TEXTS = ["", "A", "Köln", "\x1b\"\\\n\u202e😀"]
registry, producer = SchemaRegistryClient({"url": REGISTRY}), Producer({"bootstrap.servers": BROKER})
warnings.simplefilter("ignore")  # Apache Avro warns of each logical type that it ignores
decimal.getcontext().prec = 200


def register(kind, text):
    return struct.pack(">bi", 0, registry.register_schema("seeded", Schema(text, kind)))


def compare(topic, cases):
    """Each case is a schema's text, a value, and a function that checks the value's JSON."""
    for _, value, _ in cases:
        producer.produce(topic, value, partition=0)
    assert producer.flush(60) == 0
    out = subprocess.run([MILLRACE, "consume", topic, "-b", BROKER, "--until", "end", "--json", "--schema-registry", REGISTRY], check=True, capture_output=True).stdout
    for (text, value, agrees), line in zip(cases, out.splitlines(), strict=True):
        got = json.loads(line, parse_float=decimal.Decimal)
        assert "value_json" in got and agrees(got["value_json"]), f"{text}\n{value}\n{line.decode()}"
    print("ok", topic, len(cases))


def same_number(got, want, bits):
    pack = lambda n: struct.pack("f" if bits == 32 else "d", float(n) + 0.0)
    return got == "NaN" if math.isnan(want) else pack(got) == pack(want)


def avro_type(r, names, depth):
    """Returns a type with attributes that decoding does not need, and logical types of which some are invalid."""
    def named(kind, **more):
        name, space = f"T{r.getrandbits(40)}", r.choice(["a.b", "c"])
        return {"type": kind, **r.choice([{"name": f"{space}.{name}"}, {"name": name, "namespace": space}]), **more}, f"{space}.{name}"

    def defined(node, name):
        names.append(name)
        return node

    decimals = {"logicalType": "decimal", "precision": r.choice([0, 4, 9, 38]), "scale": r.choice([-1, 0, 2, 127])}
    match r.randrange(11 if depth < 3 else 7) if depth else 10:
        case 0 | 1: return r.choice(["null", "boolean", "int", "long", "float", "double", "bytes", "string"])
        case 2: return {"type": r.choice(["int", "long"]), "logicalType": r.choice(["date", "time-millis", "time-micros", "timestamp-millis", "timestamp-micros", "other"])}
        case 3: return {"type": "bytes", **decimals}
        case 4: return defined(*named("fixed", size=r.choice([1, 2, 4, 16]), **r.choice([{}, decimals])))
        case 5: return defined(*named("enum", symbols=r.sample("ABCD", 2)))
        case 6: return r.choice(names or ["int"])
        case 7: return r.choice([lambda t: {"type": "array", "items": t}, lambda t: {"type": "map", "values": t}])(avro_type(r, names, depth + 1))
        case 8 | 9:
            branches = {}
            for _ in range(r.randint(1, 4)):
                known = list(names)
                t = avro_type(r, known, depth + 1)
                kind = t if isinstance(t, str) else None if isinstance(t, list) else known[-1] if "name" in t else t["type"]
                if kind and kind not in branches:
                    branches[kind], names[:] = t, known
            return list(branches.values()) or ["null"]
    fields = [{"name": n, "type": avro_type(r, names, depth + 1), **r.choice([{}, {"aliases": ["a"]}, {"default": [7]}, {"order": "ignore"}])} for n in "abcde"[:r.randint(1, 5 - depth)]]
    return defined(*named("record", fields=fields))


def avro_value(r, s, e):
    """Encodes a value, and returns the branches of its unions in order."""
    logical = getattr(s, "logical_type", None)
    match s.type:
        case "record": return [b for f in s.fields for b in avro_value(r, f.type, e)]
        case "union":
            e.write_long(i := r.randrange(len(s.schemas)))
            return [i] + avro_value(r, s.schemas[i], e)
        case "array" | "map":
            branches = []
            for key in r.sample(TEXTS, r.randrange(3)):
                e.write_long(1)
                if s.type == "map":
                    e.write_utf8(key)
                branches += avro_value(r, s.items if s.type == "array" else s.values, e)
            e.write_long(0)
            return branches
        case "boolean": e.write_boolean(r.random() < .5)
        case "int" | "long": e.write_long(r.randrange(2_000_000) if logical else r.choice([0, -1, r.getrandbits(31 if s.type == "int" else 63)]))
        case "float" | "double": e.write(r.randbytes(4 if s.type == "float" else 8))
        case "bytes": e.write_bytes(r.randbytes(1 if logical else r.randrange(4)))
        case "fixed": e.write(r.randint(-99, 99).to_bytes(s.size, "big", signed=True))
        case "string": e.write_utf8(r.choice(TEXTS))
        case "enum": e.write_long(r.randrange(2))
    return []


def avro_agrees(s, want, got, branches):
    match s.type, want:
        case "union", _:
            branch = s.schemas[next(branches)]
            label = getattr(branch, "fullname", branch.type) if isinstance(branch, avro.schema.NamedSchema) else branch.type
            return avro_agrees(branch, want, got[label] if isinstance(got, dict) and list(got) == [label] else got, branches)
        case "record", _: return list(got) == list(want) and all(avro_agrees(f.type, want[f.name], got[f.name], branches) for f in s.fields)
        case "map", _: return list(got) == list(want) and all(avro_agrees(s.values, want[k], got[k], branches) for k in want)
        case "array", _: return all(avro_agrees(s.items, w, g, branches) for w, g in zip(want, got, strict=True))
        case "float" | "double", _: return same_number(got, want, 32 if s.type == "float" else 64)
        case _, bytes(): return base64.b64decode(got) == want
        case _, datetime.date() | datetime.time(): return type(want).fromisoformat(got) == want
    return got == want


def avro_cases(seed):
    r = random.Random(seed)
    text = json.dumps(avro_type(r, [], 0))
    schema, prefix = avro.schema.parse(text), register("AVRO", text)
    for _ in range(RECORDS):
        branches = avro_value(r, schema, avro.io.BinaryEncoder(out := io.BytesIO()))
        want = avro.io.DatumReader(schema).read(avro.io.BinaryDecoder(io.BytesIO(out.getvalue())))
        yield f"{text}\n{want}", prefix + out.getvalue(), lambda got, want=want, branches=branches: avro_agrees(schema, want, got, iter(branches))


KEYS = "int32 int64 uint32 uint64 sint32 sint64 fixed32 fixed64 sfixed32 sfixed64 bool string".split()
KNOWN = {"timestamp": "Timestamp", "duration": "Duration", "wrappers": "Int64Value", "struct": "Struct"}


def protobuf_text(seed):
    r = random.Random(seed)
    dialect = r.choice(['syntax = "proto2";', 'syntax = "proto3";', 'edition = "2023"; option features.field_presence = IMPLICIT;', 'edition = "2024";'])
    types = KEYS + "float double bytes E A B B.C".split() + ["google.protobuf." + name for name in KNOWN.values()]

    def fields():
        for n in r.sample(range(1, 30), 6):
            field = f"{r.choice(types)} f{n} = {n} [deprecated = true];"
            label = "optional" if "proto2" in dialect else r.choice(["", "optional"]) if "proto3" in dialect else ""
            yield r.choice([f"{label} {field}", f"repeated {field}", f"oneof o{n} {{ {field} bool g{n} = {n + 30}; }}", f"map<{r.choice(KEYS)}, {r.choice(types)}> m{n} = {n};"])

    imports = "".join(f'import "google/protobuf/{name}.proto";' for name in KNOWN)
    a, b, c = (" ".join(fields()) for _ in range(3))
    return f"{dialect} package s{seed}; {imports} message A {{ {a} }} {'export' * ('2024' in dialect)} message B {{ {b} message C {{ {c} }} }} enum E {{ X = 0; Y = 1; }}"


def protobuf_scalar(r, f):
    bits = {Field.CPPTYPE_INT32: -31, Field.CPPTYPE_INT64: -63, Field.CPPTYPE_UINT32: 32, Field.CPPTYPE_UINT64: 64, Field.CPPTYPE_ENUM: 1}.get(f.cpp_type)
    if bits:
        return r.choice([0, r.getrandbits(abs(bits)) * (r.choice([1, -1]) if bits < 0 else 1)])
    return r.choice({Field.TYPE_BOOL: [False, True], Field.TYPE_STRING: TEXTS, Field.TYPE_BYTES: [b"", b"\xff\x00"]}.get(f.type, [0.0, -1.5, 2.0**-30, 2.0**80, math.inf, math.nan]))


def fill(r, m, depth):
    m.SetInParent()
    match m.DESCRIPTOR.name:
        case "Timestamp" | "Duration":
            m.seconds, m.nanos = r.getrandbits(32), r.choice([0, 5, 5000, 5_000_000])
            return
        case "Struct": return m.update({"a": [1.5, None, {"b": r.choice(TEXTS)}]})
    for f in r.sample(list(m.DESCRIPTOR.fields), r.randint(0, len(m.DESCRIPTOR.fields)) * (depth < 3)):
        value = getattr(m, f.name)
        if f.message_type and f.message_type.GetOptions().map_entry:
            key, item = f.message_type.fields
            for k in [protobuf_scalar(r, key) for _ in range(2)]:
                fill(r, value[k], depth + 1) if item.message_type else value.update({k: protobuf_scalar(r, item)})
        elif f.is_repeated:
            for _ in range(2):
                fill(r, value.add(), depth + 1) if f.message_type else value.append(protobuf_scalar(r, f))
        else:
            fill(r, value, depth + 1) if f.message_type else setattr(m, f.name, protobuf_scalar(r, f))


def protobuf_agrees(want, got):
    match want:
        case dict(): return got.keys() == want.keys() and all(protobuf_agrees(want[k], got[k]) for k in want)
        case list(): return all(protobuf_agrees(w, g) for w, g in zip(want, got, strict=True))
        case float(): return same_number(got, want, 32)
    return got == want


def protobuf_cases(seeds):
    texts = {f"s{seed}.proto": protobuf_text(seed) for seed in seeds}
    with tempfile.TemporaryDirectory() as work:
        for path, text in texts.items():
            with open(f"{work}/{path}", "w") as f:
                f.write(text)
        subprocess.run([sys.executable, "-m", "grpc_tools.protoc", "-I.", "--include_imports", "-oset", *texts], cwd=work, check=True, capture_output=True)
        with open(f"{work}/set", "rb") as f:
            files = descriptor_pb2.FileDescriptorSet.FromString(f.read()).file
    pool = descriptor_pool.DescriptorPool()
    for file in files:
        pool.Add(file)
        if file.name not in texts:
            continue
        r, text = random.Random(file.name), texts[file.name]
        prefix = register("PROTOBUF", r.choice([text, base64.b64encode(file.SerializeToString()).decode()]))
        for _ in range(RECORDS):
            name, indexes = r.choice([("A", b"\0"), ("B", b"\2\2")])
            fill(r, m := message_factory.GetMessageClass(pool.FindMessageTypeByName(f"{file.package}.{name}"))(), 0)
            want = json_format.MessageToDict(m, always_print_fields_with_no_presence=True, preserving_proto_field_name=True)
            yield f"{text}\n{want}", prefix + indexes + m.SerializeToString(), lambda got, want=want: protobuf_agrees(want, got)


seeds = range(1, int(SEEDS) + 1)
compare("avro-seeds", [case for seed in seeds for case in avro_cases(seed)])
compare("protobuf-seeds", list(protobuf_cases(seeds)))
