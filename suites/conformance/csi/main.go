// Command csi stands in for three images of upstream's storage and DRA specs: hostpathplugin, which the specs use as a
// driver, a mock and a proxy, the node driver registrar, and the liveness probe.
package main

import (
	"context"
	"flag"
	"io"
	"log"
	"net"
	"net/http"
	"os"
	"os/signal"
	"strings"
	"syscall"

	"github.com/container-storage-interface/spec/lib/go/csi"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"k8s.io/klog/v2"
	registration "k8s.io/kubelet/pkg/apis/pluginregistration/v1"
	"k8s.io/kubernetes/test/e2e/storage/drivers/csi-test/driver"
	"k8s.io/kubernetes/test/e2e/storage/drivers/csi-test/mock/service"
)

func main() {
	klog.InitFlags(nil)
	config := service.Config{PermissiveTargetPath: true}
	flag.StringVar(&config.DriverName, "drivername", "", "name of the mock driver")
	flag.Int64Var(&config.AttachLimit, "attach-limit", 0, "volumes per node")
	flag.BoolVar(&config.EnableTopology, "enable-topology", false, "report a topology")
	flag.BoolVar(&config.NodeExpansionRequired, "node-expand-required", false, "finish expansions on the node")
	attaches := flag.Bool("enable-attach", false, "offer ControllerPublishVolume")
	endpoint := flag.String("endpoint", "", "socket to serve")
	proxied := flag.String("proxy-endpoint", "", "pair each connection with one to this address, instead of serving it")
	address := flag.String("csi-address", "", "register the driver at this socket")
	hostPath := flag.String("kubelet-registration-path", "", "the same socket as the node sees it")
	health := flag.String("http-endpoint", "", "address of the registrar's liveness probe")
	probePort := flag.String("health-port", "", "only answer liveness probes, on this port")
	storing := &hostpath{volumes: map[string]*volume{}}
	flag.StringVar(&storing.node, "nodeid", "", "name of the node")
	flag.Int64Var(&storing.limit, "maxvolumespernode", 0, "volumes per node")
	stores := flag.Bool("check-volume-lifecycle", false, "be the hostpath driver instead of the mock")
	for _, name := range []string{"statedir", "timeout", "enable-controller-modify-volume", "accepted-mutable-parameter-names"} {
		flag.String(name, "", "passed by upstream's manifests; the stand-in does not need it")
	}
	flag.Parse()

	stopped, _ := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	var socket net.Listener
	switch {
	case *probePort != "":
		socket = listen("tcp://:" + *probePort)
		go http.Serve(socket, http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	case *stores:
		storing.name, socket = config.DriverName, listen(*endpoint)
		go storing.server().Serve(socket)
	case *address != "":
		socket = register(stopped, *address, *hostPath, *health)
	case *proxied != "":
		socket = listen(*endpoint)
		go pair(socket, listen(*proxied))
	default:
		config.DisableAttach = !*attaches
		mock := service.New(config)
		socket = listen(*endpoint)
		check(driver.NewCSIDriver(&driver.CSIDriverServers{Controller: mock, Identity: mock, Node: inline{mock}}).Start(socket, nil))
	}
	<-stopped.Done()
	check(socket.Close())
}

// inline answers for inline volumes, at which upstream's mock panics. Their IDs start with "csi-".
type inline struct{ csi.NodeServer }

func (i inline) NodePublishVolume(ctx context.Context, request *csi.NodePublishVolumeRequest) (*csi.NodePublishVolumeResponse, error) {
	if strings.HasPrefix(request.VolumeId, "csi-") {
		return &csi.NodePublishVolumeResponse{}, os.MkdirAll(request.TargetPath, 0o750)
	}
	return i.NodeServer.NodePublishVolume(ctx, request)
}

func (i inline) NodeUnpublishVolume(ctx context.Context, request *csi.NodeUnpublishVolumeRequest) (*csi.NodeUnpublishVolumeResponse, error) {
	if strings.HasPrefix(request.VolumeId, "csi-") {
		return &csi.NodeUnpublishVolumeResponse{}, os.RemoveAll(request.TargetPath)
	}
	return i.NodeServer.NodeUnpublishVolume(ctx, request)
}

func listen(endpoint string) net.Listener {
	if address, isTCP := strings.CutPrefix(endpoint, "tcp://"); isTCP {
		return must(net.Listen("tcp", address))
	}
	path := strings.TrimPrefix(endpoint, "unix://")
	if err := os.Remove(path); !os.IsNotExist(err) {
		check(err)
	}
	return must(net.Listen("unix", path))
}

// pair connects each client to a server that dials in through port forwarding.
func pair(clients, servers net.Listener) {
	forward := func(to, from net.Conn) {
		defer to.Close()
		_, _ = io.Copy(to, from)
	}
	for {
		client, err := clients.Accept()
		if err != nil {
			return
		}
		server := must(servers.Accept())
		go forward(client, server)
		go forward(server, client)
	}
}

type registrar struct {
	registration.UnimplementedRegistrationServer
	name, endpoint string
}

func register(ctx context.Context, address, hostPath, health string) net.Listener {
	go http.ListenAndServe(health, http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	connection := must(grpc.NewClient("unix://"+address, grpc.WithTransportCredentials(insecure.NewCredentials())))
	defer connection.Close()
	name := must(csi.NewIdentityClient(connection).GetPluginInfo(ctx, &csi.GetPluginInfoRequest{}, grpc.WaitForReady(true))).Name
	server, socket := grpc.NewServer(), listen("/registration/"+name+"-reg.sock")
	registration.RegisterRegistrationServer(server, registrar{name: name, endpoint: hostPath})
	go server.Serve(socket)
	return socket
}

func (r registrar) GetInfo(context.Context, *registration.InfoRequest) (*registration.PluginInfo, error) {
	return &registration.PluginInfo{Type: registration.CSIPlugin, Name: r.name, Endpoint: r.endpoint, SupportedVersions: []string{"1.0.0"}}, nil
}

func (registrar) NotifyRegistrationStatus(_ context.Context, status *registration.RegistrationStatus) (*registration.RegistrationStatusResponse, error) {
	if !status.PluginRegistered {
		log.Fatal("the node refused the driver: ", status.Error)
	}
	return &registration.RegistrationStatusResponse{}, nil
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
