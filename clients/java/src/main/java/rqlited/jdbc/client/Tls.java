// SPDX-License-Identifier: MIT
package rqlited.jdbc.client;

import static java.nio.charset.StandardCharsets.ISO_8859_1;

import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.InputStream;
import java.net.Socket;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.GeneralSecurityException;
import java.security.KeyFactory;
import java.security.KeyStore;
import java.security.PrivateKey;
import java.security.PublicKey;
import java.security.cert.Certificate;
import java.security.cert.CertificateFactory;
import java.security.spec.PKCS8EncodedKeySpec;
import java.sql.SQLException;
import java.util.Arrays;
import java.util.Base64;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import javax.net.ssl.KeyManager;
import javax.net.ssl.KeyManagerFactory;
import javax.net.ssl.SSLContext;
import javax.net.ssl.SSLParameters;
import javax.net.ssl.SSLSocket;
import javax.net.ssl.SSLSocketFactory;
import javax.net.ssl.TrustManager;
import javax.net.ssl.TrustManagerFactory;

/** TLS with the JVM's certificates, or with the PEM files that the options name. */
final class Tls {
  private static final Pattern PRIVATE_KEY =
      Pattern.compile("-----BEGIN (RSA |EC )?PRIVATE KEY-----([\\w+/=\\s]+)-----END");
  private static final String KEY_STORE = "javax.net.ssl.keyStore";
  private static final int DER_SEQUENCE = 0x30;
  private static final int DER_OCTETS = 0x04;
  private static final byte[] DER_ZERO = {2, 1, 0};

  private final SSLSocketFactory factory;
  private final String serverName;

  Tls(Config config) throws SQLException {
    serverName = config.get(Option.TLS_SERVER_NAME);
    String authority = config.get(Option.TLS_CA);
    String certificate = config.get(Option.TLS_CERT);
    String key = config.get(Option.TLS_KEY);
    if (certificate.isEmpty() != key.isEmpty()) {
      throw Errors.configuration("tls_cert and tls_key must be set together");
    }
    try {
      SSLContext context;
      if (authority.isEmpty() && key.isEmpty()) {
        context = SSLContext.getDefault();
      } else {
        context = SSLContext.getInstance("TLS");
        context.init(
            key.isEmpty() ? jvmIdentity() : identity(certificate, key),
            authority.isEmpty() ? null : trust(authority),
            null);
      }
      factory = context.getSocketFactory();
    } catch (IOException | GeneralSecurityException | IllegalArgumentException e) {
      throw Errors.configuration("cannot load tls_ca, tls_cert or tls_key: " + e);
    }
  }

  Socket handshake(Socket plain, String host) throws IOException {
    SSLSocket socket =
        (SSLSocket)
            factory.createSocket(
                plain, serverName.isEmpty() ? host : serverName, plain.getPort(), true);
    SSLParameters parameters = socket.getSSLParameters();
    parameters.setEndpointIdentificationAlgorithm("HTTPS");
    parameters.setApplicationProtocols(new String[] {"h2"});
    socket.setSSLParameters(parameters);
    socket.startHandshake();
    return socket;
  }

  private static TrustManager[] trust(String file) throws IOException, GeneralSecurityException {
    KeyStore store = emptyStore();
    for (Certificate certificate : certificates(file)) {
      store.setCertificateEntry("ca" + store.size(), certificate);
    }
    var managers = TrustManagerFactory.getInstance(TrustManagerFactory.getDefaultAlgorithm());
    managers.init(store);
    return managers.getTrustManagers();
  }

  private static KeyManager[] identity(String certificateFile, String keyFile)
      throws IOException, GeneralSecurityException {
    Certificate[] chain = certificates(certificateFile);
    KeyStore store = emptyStore();
    store.setKeyEntry("client", privateKey(keyFile, chain[0].getPublicKey()), new char[0], chain);
    var managers = KeyManagerFactory.getInstance(KeyManagerFactory.getDefaultAlgorithm());
    managers.init(store, new char[0]);
    return managers.getKeyManagers();
  }

  /** Returns the keys of javax.net.ssl.keyStore, which only the default context loads, or null. */
  private static KeyManager[] jvmIdentity() {
    String file = System.getProperty(KEY_STORE, "");
    if (file.isEmpty()) {
      return null;
    }
    String type = System.getProperty(KEY_STORE + "Type", KeyStore.getDefaultType());
    String provider = System.getProperty(KEY_STORE + "Provider", "");
    String secret = System.getProperty(KEY_STORE + "Password", "");
    char[] password = secret.isEmpty() ? null : secret.toCharArray();
    try (InputStream in = file.equals("NONE") ? null : Files.newInputStream(Path.of(file))) {
      KeyStore store =
          provider.isEmpty() ? KeyStore.getInstance(type) : KeyStore.getInstance(type, provider);
      store.load(in, password);
      var managers = KeyManagerFactory.getInstance(KeyManagerFactory.getDefaultAlgorithm());
      managers.init(store, password);
      return managers.getKeyManagers();
    } catch (IOException | GeneralSecurityException e) {
      return null; // the node may not require a certificate, and otherwise reports that it does
    }
  }

  private static KeyStore emptyStore() throws IOException, GeneralSecurityException {
    KeyStore store = KeyStore.getInstance("JKS");
    store.load(null, null);
    return store;
  }

  private static Certificate[] certificates(String file)
      throws IOException, GeneralSecurityException {
    try (InputStream in = Files.newInputStream(Path.of(file))) {
      var found = CertificateFactory.getInstance("X.509").generateCertificates(in);
      if (found.isEmpty()) {
        throw new IOException("no PEM certificate in " + file);
      }
      return found.toArray(Certificate[]::new);
    }
  }

  private static PrivateKey privateKey(String file, PublicKey publicKey)
      throws IOException, GeneralSecurityException {
    Matcher pem = PRIVATE_KEY.matcher(Files.readString(Path.of(file), ISO_8859_1));
    if (!pem.find()) {
      throw new IOException("no unencrypted PEM private key in " + file);
    }
    byte[] key = Base64.getMimeDecoder().decode(pem.group(2));
    if (pem.group(1) != null) {
      // The JDK reads only PKCS #8, which adds the algorithm: the first element of the public key.
      byte[] info = publicKey.getEncoded();
      int start = info[1] < 0 ? 2 + (info[1] & 0x7f) : 2;
      byte[] algorithm = Arrays.copyOfRange(info, start, start + 2 + info[start + 1]);
      key = der(DER_SEQUENCE, DER_ZERO, algorithm, der(DER_OCTETS, key));
    }
    return KeyFactory.getInstance(publicKey.getAlgorithm())
        .generatePrivate(new PKCS8EncodedKeySpec(key));
  }

  private static byte[] der(int tag, byte[]... parts) {
    int length = Arrays.stream(parts).mapToInt(part -> part.length).sum();
    var out = new ByteArrayOutputStream();
    out.write(tag);
    if (length > 0xff) {
      out.write(0x82);
      out.write(length >> 8);
    } else if (length > 0x7f) {
      out.write(0x81);
    }
    out.write(length);
    Arrays.stream(parts).forEach(out::writeBytes);
    return out.toByteArray();
  }
}
