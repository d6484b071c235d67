import io.fabric8.kubernetes.api.model.ConfigMap;
import io.fabric8.kubernetes.client.KubernetesClient;
import io.fabric8.kubernetes.client.KubernetesClientBuilder;
import io.fabric8.kubernetes.client.KubernetesClientException;
import io.fabric8.kubernetes.client.dsl.PodResource;
import io.fabric8.kubernetes.client.extended.leaderelection.LeaderCallbacks;
import io.fabric8.kubernetes.client.extended.leaderelection.LeaderElectionConfigBuilder;
import io.fabric8.kubernetes.client.extended.leaderelection.resourcelock.LeaseLock;
import io.fabric8.kubernetes.client.informers.ResourceEventHandler;
import io.fabric8.kubernetes.client.informers.cache.Store;
import java.io.IOException;
import java.net.InetAddress;
import java.net.URI;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.stream.Collectors;

/** The subcommands that lib/library.sh describes, with fabric8. */
final class Client {
  private static final String NAMESPACE = System.getenv("NAMESPACE");

  private final KubernetesClient client = new KubernetesClientBuilder().build();
  private final PodResource pod = client.pods().inNamespace(NAMESPACE).withName("web");

  public static void main(String[] arguments) {
    // The client's threads would keep the JVM running.
    try {
      new Client().run(arguments);
      System.exit(0);
    } catch (IOException | KubernetesClientException error) {
      error.printStackTrace();
      System.exit(1);
    }
  }

  private void run(String[] arguments) throws IOException {
    switch (arguments[0]) {
      case "informer" -> informer();
      case "apply" -> apply(Path.of(arguments[1]));
      case "exec" -> exec(arguments[1]);
      case "upload" -> require(pod.dir("/data").upload(Path.of(arguments[1])));
      case "download" -> require(pod.dir("/data").copy(Path.of(arguments[1])));
      case "logs" -> System.out.print(pod.getLog());
      case "follow" -> pod.watchLog().getOutput().transferTo(System.out);
      case "port-forward" -> portForward(Path.of(arguments[1]));
      case "elect" -> elect(arguments[1]);
      default -> throw new IllegalArgumentException(arguments[0]);
    }
  }

  private static void require(boolean isCopied) throws IOException {
    if (!isCopied) {
      throw new IOException("the copy failed");
    }
  }

  private void informer() {
    var informer =
        client.configMaps().inNamespace(NAMESPACE).withLabel("watched").runnableInformer(0);
    informer.addEventHandler(new CachePrinter(informer.getStore()));
    informer.run().stopped().toCompletableFuture().join();
  }

  private record CachePrinter(Store<ConfigMap> cache) implements ResourceEventHandler<ConfigMap> {
    @Override
    public void onAdd(ConfigMap added) {
      print();
    }

    @Override
    public void onUpdate(ConfigMap before, ConfigMap after) {
      print();
    }

    @Override
    public void onDelete(ConfigMap deleted, boolean isStale) {
      print();
    }

    private void print() {
      var entries =
          cache.list().stream()
              .map(map -> map.getMetadata().getName() + "=" + map.getData().get("value"));
      System.out.println("cache: " + entries.sorted().collect(Collectors.joining(" ")));
    }
  }

  private void apply(Path file) throws IOException {
    client.resource(Files.readString(file)).fieldManager("clients").serverSideApply();
  }

  private void exec(String script) throws IOException {
    try (var process =
        pod.redirectingInput()
            .writingOutput(System.out)
            .writingError(System.err)
            .exec("sh", "-c", script)) {
      System.in.transferTo(process.getInput());
      process.getInput().flush();
      System.out.println("exit code " + process.exitCode().join());
    }
  }

  private void portForward(Path file) throws IOException {
    try (var forward = pod.portForward(8080, InetAddress.getByName("127.0.0.1"), 0);
        var body =
            URI.create("http://127.0.0.1:" + forward.getLocalPort() + "/noise")
                .toURL()
                .openStream()) {
      Files.copy(body, file);
    }
  }

  private void elect(String identity) {
    var lease = Duration.ofSeconds(Long.parseLong(System.getenv("LEASE_SECONDS")));
    var callbacks =
        new LeaderCallbacks(() -> System.out.println("leading"), () -> {}, leader -> {});
    var config =
        new LeaderElectionConfigBuilder()
            .withName("clients")
            .withLock(new LeaseLock(NAMESPACE, "leader", identity))
            .withLeaseDuration(lease)
            .withRenewDeadline(lease.minusSeconds(2))
            .withRetryPeriod(Duration.ofSeconds(1))
            .withLeaderCallbacks(callbacks)
            .build();
    var election = client.leaderElector().withConfig(config).build().start();
    System.out.println("started");
    election.join();
  }
}
