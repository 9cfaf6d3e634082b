import java.nio.ByteBuffer;
import java.nio.file.*;
import java.util.Arrays;
import org.apache.kafka.common.compress.Compression;
import org.apache.kafka.common.record.*;

/** Writes a segment with ten messages for each of the formats 0 and 1 and each of their codecs: java OldSegment FILE. It needs Kafka 3's classes. */
public class OldSegment {
    public static void main(String[] args) throws Exception {
        ByteBuffer segment = ByteBuffer.allocate(1 << 20);
        long offset = 0;
        for (byte magic = 0; magic <= 1; magic++) {
            for (String codec : new String[] {"none", "gzip", "snappy", "lz4"}) {
                var builder = MemoryRecords.builder(ByteBuffer.allocate(1 << 16), magic, Compression.of(codec).build(), TimestampType.CREATE_TIME, offset);
                for (int i = 0; i < 10; i++, offset += 2) { // with holes, as compaction leaves them
                    builder.appendWithOffset(offset, System.currentTimeMillis() + i, ("key " + i).getBytes(), (codec + " " + offset).getBytes());
                }
                segment.put(builder.build().buffer());
            }
        }
        Files.write(Path.of(args[0]), Arrays.copyOf(segment.array(), segment.position()));
    }
}
