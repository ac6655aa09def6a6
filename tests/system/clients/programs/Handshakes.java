import java.io.*;
import java.net.*;
import java.nio.file.*;
import java.security.*;
import java.security.cert.Certificate;
import java.security.cert.CertificateFactory;
import java.security.spec.PKCS8EncodedKeySpec;
import java.util.Base64;
import javax.net.ssl.*;

/** Runs a TLS handshake for each line of input, with the managers that Kafka uses, and prints
 * "accepted" or the failure. A line has a protocol, a port, a key, a chain and a truststore,
 * separated by tabs. With port 0, the program listens, and prints its port first. */
public class Handshakes {
    static final char[] PASSWORD = "secret".toCharArray();

    static Certificate[] read(String path) throws Exception {
        try (InputStream in = new FileInputStream(path)) {
            return CertificateFactory.getInstance("X.509").generateCertificates(in)
                .toArray(new Certificate[0]);
        }
    }

    static SSLContext context(String keyPath, String chainPath, String trustPath) throws Exception {
        KeyStore keys = KeyStore.getInstance("JKS"), trusted = KeyStore.getInstance("JKS");
        keys.load(null, null);
        trusted.load(null, null);
        Certificate[] chain = read(chainPath);
        String pem = Files.readString(Path.of(keyPath)).replaceAll("-----.*-----", "");
        PrivateKey key = KeyFactory.getInstance(chain[0].getPublicKey().getAlgorithm())
            .generatePrivate(new PKCS8EncodedKeySpec(Base64.getMimeDecoder().decode(pem)));
        keys.setKeyEntry("own", key, PASSWORD, chain);
        for (Certificate certificate : read(trustPath)) {
            trusted.setCertificateEntry("ca" + trusted.size(), certificate);
        }
        KeyManagerFactory keyManagers = KeyManagerFactory.getInstance("SunX509");
        TrustManagerFactory trustManagers = TrustManagerFactory.getInstance("PKIX");
        keyManagers.init(keys, PASSWORD);
        trustManagers.init(trusted);
        SSLContext context = SSLContext.getInstance("TLS");
        context.init(keyManagers.getKeyManagers(), trustManagers.getTrustManagers(), null);
        return context;
    }

    static Socket open(SSLContext context, int port) throws IOException {
        if (port != 0) {
            return context.getSocketFactory().createSocket("localhost", port);
        }
        try (ServerSocket listener = context.getServerSocketFactory()
                 .createServerSocket(0, 1, InetAddress.getLoopbackAddress())) {
            System.out.println(listener.getLocalPort());
            listener.setSoTimeout(60000);
            return listener.accept();
        }
    }

    public static void main(String[] arguments) throws Exception {
        BufferedReader in = new BufferedReader(new InputStreamReader(System.in));
        for (String line; (line = in.readLine()) != null;) {
            String[] words = line.split("\t");
            int port = Integer.parseInt(words[1]);
            String verdict;
            try (SSLSocket socket = (SSLSocket) open(context(words[2], words[3], words[4]), port)) {
                SSLParameters parameters = socket.getSSLParameters();
                parameters.setProtocols(new String[] { words[0] });
                parameters.setNeedClientAuth(true);
                parameters.setEndpointIdentificationAlgorithm(port != 0 ? "HTTPS" : null);
                socket.setSSLParameters(parameters);
                socket.setSoTimeout(60000);
                byte[] apiVersions = { 0, 0, 0, 10, 0, 18, 0, 0, 0, 0, 0, 1, 0, 0 };
                if (port != 0) {
                    socket.getOutputStream().write(apiVersions);
                }
                verdict = socket.getInputStream().read() >= 0 ? "accepted" : "closed";
            } catch (IOException failure) {
                verdict = failure.toString().replace('\n', ' ');
            }
            System.out.println(verdict);
        }
    }
}
