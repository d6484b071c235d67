import io.fabric8.kubernetes.api.model.ConfigMap;
import io.fabric8.kubernetes.api.model.ConfigMapBuilder;
import io.fabric8.kubernetes.api.model.Namespaced;
import io.fabric8.kubernetes.client.CustomResource;
import io.fabric8.kubernetes.model.annotation.Group;
import io.fabric8.kubernetes.model.annotation.Version;
import io.javaoperatorsdk.operator.Operator;
import io.javaoperatorsdk.operator.api.config.LeaderElectionConfiguration;
import io.javaoperatorsdk.operator.api.config.LeaderElectionConfigurationBuilder;
import io.javaoperatorsdk.operator.api.reconciler.Cleaner;
import io.javaoperatorsdk.operator.api.reconciler.Context;
import io.javaoperatorsdk.operator.api.reconciler.DeleteControl;
import io.javaoperatorsdk.operator.api.reconciler.Reconciler;
import io.javaoperatorsdk.operator.api.reconciler.UpdateControl;
import io.javaoperatorsdk.operator.api.reconciler.Workflow;
import io.javaoperatorsdk.operator.api.reconciler.dependent.Dependent;
import io.javaoperatorsdk.operator.processing.dependent.kubernetes.CRUDKubernetesDependentResource;
import java.time.Duration;

/** The operator that lib/operator.sh describes. The SDK writes with server-side apply. */
@Workflow(dependents = @Dependent(type = WidgetOperator.SizeConfigMap.class))
public final class WidgetOperator
    implements Reconciler<WidgetOperator.Widget>, Cleaner<WidgetOperator.Widget> {
  private static final String NAMESPACE = System.getenv("NAMESPACE");

  public record Spec(int size, String colour) {}

  public record Status(int size, String operator) {}

  @Group("example.com")
  @Version("v1")
  public static final class Widget extends CustomResource<Spec, Status> implements Namespaced {
    private static final long serialVersionUID = 1;
  }

  public static final class SizeConfigMap
      extends CRUDKubernetesDependentResource<ConfigMap, Widget> {
    @Override
    protected ConfigMap desired(Widget widget, Context<Widget> context) {
      return new ConfigMapBuilder()
          .withNewMetadata()
          .withName(widget.getMetadata().getName())
          .withNamespace(NAMESPACE)
          .endMetadata()
          .addToData("size", String.valueOf(widget.getSpec().size()))
          .build();
    }
  }

  private final String identity;

  private WidgetOperator(String identity) {
    this.identity = identity;
  }

  public static void main(String[] arguments) throws InterruptedException {
    var identity = arguments[0];
    var operator =
        arguments.length > 1
            ? new Operator(config -> config.withLeaderElectionConfiguration(election(identity)))
            : new Operator();
    operator.register(new WidgetOperator(identity), config -> config.settingNamespace(NAMESPACE));
    operator.start();
    System.out.println("started");
    Thread.currentThread().join();
  }

  private static LeaderElectionConfiguration election(String identity) {
    var lease = Duration.ofSeconds(Long.parseLong(System.getenv("LEASE_SECONDS")));
    return LeaderElectionConfigurationBuilder.aLeaderElectionConfiguration("leader")
        .withLeaseNamespace(NAMESPACE)
        .withIdentity(identity)
        .withLeaseDuration(lease)
        .withRenewDeadline(lease.minusSeconds(2))
        .withRetryPeriod(Duration.ofSeconds(1))
        .build();
  }

  @Override
  public UpdateControl<Widget> reconcile(Widget widget, Context<Widget> context) {
    System.out.println("reconciled");
    var patch = new Widget();
    patch.getMetadata().setName(widget.getMetadata().getName());
    patch.getMetadata().setNamespace(NAMESPACE);
    patch.setStatus(new Status(widget.getSpec().size(), identity));
    return UpdateControl.patchStatus(patch);
  }

  @Override
  public DeleteControl cleanup(Widget widget, Context<Widget> context) {
    System.out.println("finalized " + widget.getMetadata().getName());
    return DeleteControl.defaultDelete();
  }
}
