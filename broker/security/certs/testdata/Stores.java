import java.io.File;
import java.io.FileOutputStream;
import java.security.KeyStore;
import org.bouncycastle.jce.provider.BouncyCastleProvider;

/** Copies the key of keys.p12 into stores that keytool cannot write. */
class Stores {
    static final char[] PASSWORD = "changeit".toCharArray();

    public static void main(String[] args) throws Exception {
        copy(KeyStore.getInstance("PKCS12", new BouncyCastleProvider()), "bouncy.p12", PASSWORD);
        copy(KeyStore.getInstance("PKCS12"), "keypass.p12", "keypass".toCharArray());
    }

    static void copy(KeyStore to, String file, char[] keyPassword) throws Exception {
        KeyStore from = KeyStore.getInstance(new File("keys.p12"), PASSWORD);
        to.load(null, null);
        to.setKeyEntry("broker", from.getKey("broker", PASSWORD), keyPassword, from.getCertificateChain("broker"));
        try (FileOutputStream out = new FileOutputStream(file)) {
            to.store(out, PASSWORD);
        }
    }
}
