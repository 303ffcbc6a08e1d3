// Sends the requests of clients.ts with the JDK's HttpClient and its defaults.

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.net.URI;
import java.net.URLEncoder;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpRequest.BodyPublishers;
import java.net.http.HttpResponse.BodyHandlers;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.Base64;
import java.util.StringJoiner;

public class Client {
  public static void main(String[] arguments) throws Exception {
    var client = HttpClient.newHttpClient();
    var input = new BufferedReader(new InputStreamReader(System.in));
    for (String line; (line = input.readLine()) != null; ) {
      var fields = Arrays.stream(line.split(" ", -1)).map(field -> new String(Base64.getDecoder().decode(field), UTF_8)).toList();
      var request = HttpRequest.newBuilder();
      var query = new StringJoiner("&", "?", "").setEmptyValue("");
      for (int index = 4; index < fields.size(); index += 3) {
        String name = fields.get(index + 1), value = fields.get(index + 2);
        if (fields.get(index).equals("header")) request.header(name, value);
        else query.add(name + "=" + URLEncoder.encode(value, UTF_8));
      }
      var body = fields.get(2).isEmpty() ? BodyPublishers.noBody() : BodyPublishers.ofFile(Path.of(fields.get(2)));
      request.uri(URI.create(fields.get(1) + query)).method(fields.get(0), body);
      var response = client.send(request.build(), BodyHandlers.ofInputStream());
      try (var from = response.body(); var to = Files.newOutputStream(Path.of(fields.get(3)))) {
        if (!fields.get(1).endsWith("/watch")) from.transferTo(to);
        else {
          var events = new BufferedReader(new InputStreamReader(from, UTF_8));
          for (String event = ""; !event.startsWith("data:"); ) to.write(((event = events.readLine()) + "\n").getBytes(UTF_8));
        }
      }
      System.out.println(response.statusCode());
    }
  }
}
