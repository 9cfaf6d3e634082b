import java.io.*;
import java.nio.charset.StandardCharsets;
import java.util.*;
import org.apache.kafka.common.utils.Exit;

/**
 * Runs several of Kafka's own programs in one JVM: java Tools.java FILE. Each line of the file is a class and its arguments with tabs between;
 * an element that begins with < is the program's input, with | for the end of a line.
 */
public class Tools {
    static class Ended extends RuntimeException {
        final int code;
        Ended(int code) { super("exit " + code, null, false, false); this.code = code; }
    }

    public static void main(String[] args) throws Exception {
        Exit.setExitProcedure((code, message) -> { if (message != null) System.out.println(message); throw new Ended(code); });
        Exit.setHaltProcedure((code, message) -> { throw new Ended(code); });
        System.setErr(System.out);
        int number = 0;
        for (String line : java.nio.file.Files.readAllLines(java.nio.file.Path.of(args[0]))) {
            List<String> words = new ArrayList<>(List.of(line.split("\t")));
            String input = "";
            for (Iterator<String> i = words.iterator(); i.hasNext(); ) {
                String word = i.next();
                if (word.startsWith("<")) { input = word.substring(1).replace('|', '\n'); i.remove(); }
            }
            System.setIn(new ByteArrayInputStream(input.getBytes(StandardCharsets.UTF_8)));
            int code = 0;
            try {
                Class.forName(words.remove(0)).getMethod("main", String[].class).invoke(null, (Object) words.toArray(new String[0]));
            } catch (java.lang.reflect.InvocationTargetException e) {
                if (e.getCause() instanceof Ended ended) code = ended.code;
                else { e.getCause().printStackTrace(System.out); code = 1; }
            }
            System.out.println("== " + ++number + " ended with " + code);
        }
        System.out.flush();
        Runtime.getRuntime().halt(0);
    }
}
