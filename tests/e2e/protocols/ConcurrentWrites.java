// Usage: java ConcurrentWrites.java URL AUTHORIZATION
// Sends a probe and then 1,000 concurrent writes through one default client, and counts the outcomes.
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.util.ArrayList;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;

public class ConcurrentWrites {
    public static void main(String[] args) throws Exception {
        var client = HttpClient.newHttpClient();
        var discard = HttpResponse.BodyHandlers.discarding();
        var calls = new ArrayList<CompletableFuture<String>>();
        var outcomes = new TreeMap<String, Integer>();

        client.send(HttpRequest.newBuilder(URI.create(args[0] + "/readyz")).build(), discard);
        for (int i = 0; i < 1000; i++) {
            var request = HttpRequest.newBuilder(URI.create(args[0] + "/db/execute"))
                .header("Authorization", args[1])
                .POST(HttpRequest.BodyPublishers.ofString("[\"INSERT INTO t VALUES(" + i + ")\"]"))
                .build();
            calls.add(client.sendAsync(request, discard)
                .handle((r, error) -> error == null ? r.version() + " " + r.statusCode() : error.toString()));
        }
        for (var call : calls) outcomes.merge(call.get(), 1, Integer::sum);
        System.out.println(outcomes);
    }
}
