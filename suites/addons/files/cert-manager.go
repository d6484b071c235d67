// Starts the component of cert-manager that the first argument names. Its own main packages are separate modules.
// The controller has only the self-signed and CA issuers. Only the webhook reads the chart's flags.
package main

import (
	"context"
	"log"
	"net"
	"os"
	"time"

	"github.com/spf13/pflag"
	"k8s.io/client-go/kubernetes/scheme"
	ctrl "sigs.k8s.io/controller-runtime"

	"github.com/cert-manager/cert-manager/internal/webhook"
	"github.com/cert-manager/cert-manager/pkg/api"
	"github.com/cert-manager/cert-manager/pkg/controller"
	"github.com/cert-manager/cert-manager/pkg/controller/cainjector"
	_ "github.com/cert-manager/cert-manager/pkg/controller/certificate-shim/ingresses"
	_ "github.com/cert-manager/cert-manager/pkg/controller/certificaterequests/approver"
	_ "github.com/cert-manager/cert-manager/pkg/controller/certificaterequests/ca"
	_ "github.com/cert-manager/cert-manager/pkg/controller/certificaterequests/selfsigned"
	_ "github.com/cert-manager/cert-manager/pkg/controller/certificates/issuing"
	_ "github.com/cert-manager/cert-manager/pkg/controller/certificates/keymanager"
	_ "github.com/cert-manager/cert-manager/pkg/controller/certificates/readiness"
	_ "github.com/cert-manager/cert-manager/pkg/controller/certificates/requestmanager"
	_ "github.com/cert-manager/cert-manager/pkg/controller/certificates/revisionmanager"
	_ "github.com/cert-manager/cert-manager/pkg/controller/certificates/trigger"
	_ "github.com/cert-manager/cert-manager/pkg/controller/clusterissuers"
	_ "github.com/cert-manager/cert-manager/pkg/controller/issuers"
	"github.com/cert-manager/cert-manager/pkg/healthz"
	_ "github.com/cert-manager/cert-manager/pkg/issuer/ca"
	_ "github.com/cert-manager/cert-manager/pkg/issuer/selfsigned"
	"github.com/cert-manager/cert-manager/pkg/logs"
	"github.com/cert-manager/cert-manager/pkg/util/cmapichecker"
	"github.com/cert-manager/cert-manager/pkg/webhook/options"
)

func main() {
	ctrl.SetLogger(logs.Log)
	components := map[string]func(context.Context) error{
		"controller": runControllers, "webhook": runWebhook, "cainjector": runInjector, "startupapicheck": checkAPI,
	}
	check(components[os.Args[1]](logs.NewContext(ctrl.SetupSignalHandler(), logs.Log)))
}

func runControllers(ctx context.Context) error {
	var settings controller.ContextOptions
	settings.ClusterResourceNamespace = os.Getenv("POD_NAMESPACE")
	factory := must(controller.NewContextFactory(ctx, settings))
	for _, construct := range controller.Known() {
		one := must(construct(factory))
		go func() { check(one.Run(2, ctx)) }()
	}
	shared := must(factory.Build())
	shared.SharedInformerFactory.Start(ctx.Done())
	shared.KubeSharedInformerFactory.Start(ctx.Done())
	return healthz.NewServer(time.Minute).Start(ctx, must(net.Listen("tcp", ":9403")))
}

func runWebhook(ctx context.Context) error {
	settings := must(options.NewWebhookConfiguration())
	options.AddConfigFlags(pflag.CommandLine, settings)
	pflag.Parse()
	return must(webhook.NewCertManagerWebhookServer(logs.Log, *settings)).Run(ctx)
}

func runInjector(ctx context.Context) error {
	check(api.AddToScheme(scheme.Scheme))
	config := ctrl.GetConfigOrDie()
	config.UserAgent = "cert-manager-cainjector"
	manager := must(ctrl.NewManager(config, ctrl.Options{}))
	kinds := map[string]bool{cainjector.MutatingWebhookConfigurationName: true, cainjector.ValidatingWebhookConfigurationName: true}
	check(cainjector.RegisterAllInjectors(ctx, manager, cainjector.SetupOptions{EnabledReconcilersFor: kinds}))
	return manager.Start(ctx)
}

// The chart's Job repeats a check that fails.
func checkAPI(ctx context.Context) error {
	return must(cmapichecker.New(ctrl.GetConfigOrDie(), "cert-manager")).Check(ctx)
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
