package main

import (
	"context"
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"

	"github.com/container-storage-interface/spec/lib/go/csi"
	"golang.org/x/sys/unix"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
)

const dataDirectory = "/csi-data-dir"

// hostpath keeps each volume in a directory, or in a file behind a loop device. It refuses calls that come in the wrong order.
type hostpath struct {
	csi.UnimplementedIdentityServer
	csi.UnimplementedControllerServer
	csi.UnimplementedNodeServer
	name, node string
	limit      int64
	volumes    map[string]*volume
}

type volume struct {
	path, device       string
	isInline, isStaged bool
	targets            map[string]bool
}

func (h *hostpath) server() *grpc.Server {
	var lock sync.Mutex
	server := grpc.NewServer(grpc.UnaryInterceptor(func(ctx context.Context, request any, _ *grpc.UnaryServerInfo, handle grpc.UnaryHandler) (any, error) {
		lock.Lock()
		defer lock.Unlock()
		switch request := request.(type) {
		case *csi.DeleteVolumeRequest, *csi.NodePublishVolumeRequest, *csi.NodeUnpublishVolumeRequest:
		case interface{ GetVolumeId() string }:
			if h.volumes[request.GetVolumeId()] == nil {
				return nil, status.Error(codes.NotFound, "no such volume")
			}
		}
		return handle(ctx, request)
	}))
	csi.RegisterIdentityServer(server, h)
	csi.RegisterControllerServer(server, h)
	csi.RegisterNodeServer(server, h)
	return server
}

func (h *hostpath) GetPluginInfo(context.Context, *csi.GetPluginInfoRequest) (*csi.GetPluginInfoResponse, error) {
	return &csi.GetPluginInfoResponse{Name: h.name, VendorVersion: "1"}, nil
}

func (*hostpath) Probe(context.Context, *csi.ProbeRequest) (*csi.ProbeResponse, error) {
	return &csi.ProbeResponse{}, nil
}

func (*hostpath) GetPluginCapabilities(context.Context, *csi.GetPluginCapabilitiesRequest) (*csi.GetPluginCapabilitiesResponse, error) {
	return capabilities(&csi.GetPluginCapabilitiesResponse{}, "service", "CONTROLLER_SERVICE VOLUME_ACCESSIBILITY_CONSTRAINTS")
}

func (*hostpath) ControllerGetCapabilities(context.Context, *csi.ControllerGetCapabilitiesRequest) (*csi.ControllerGetCapabilitiesResponse, error) {
	return capabilities(&csi.ControllerGetCapabilitiesResponse{}, "rpc", "CREATE_DELETE_VOLUME CLONE_VOLUME EXPAND_VOLUME MODIFY_VOLUME SINGLE_NODE_MULTI_WRITER")
}

func (*hostpath) NodeGetCapabilities(context.Context, *csi.NodeGetCapabilitiesRequest) (*csi.NodeGetCapabilitiesResponse, error) {
	return capabilities(&csi.NodeGetCapabilitiesResponse{}, "rpc", "STAGE_UNSTAGE_VOLUME GET_VOLUME_STATS EXPAND_VOLUME SINGLE_NODE_MULTI_WRITER")
}

func capabilities[M proto.Message](response M, field, names string) (M, error) {
	var list []map[string]any
	for name := range strings.FieldsSeq(names) {
		list = append(list, map[string]any{field: map[string]string{"type": name}})
	}
	return response, protojson.Unmarshal(must(json.Marshal(map[string]any{"capabilities": list})), response)
}

func (h *hostpath) topology() *csi.Topology {
	return &csi.Topology{Segments: map[string]string{"topology.hostpath.csi/node": h.node}}
}

func (h *hostpath) NodeGetInfo(context.Context, *csi.NodeGetInfoRequest) (*csi.NodeGetInfoResponse, error) {
	return &csi.NodeGetInfoResponse{NodeId: h.node, MaxVolumesPerNode: h.limit, AccessibleTopology: h.topology()}, nil
}

func (h *hostpath) CreateVolume(_ context.Context, request *csi.CreateVolumeRequest) (*csi.CreateVolumeResponse, error) {
	bytes, source := request.CapacityRange.GetRequiredBytes(), request.VolumeContentSource
	if h.volumes[request.Name] == nil {
		h.create(request.Name, request.VolumeCapabilities[0].GetBlock() != nil, bytes, h.volumes[source.GetVolume().GetVolumeId()])
	}
	created := &csi.Volume{VolumeId: request.Name, CapacityBytes: bytes, ContentSource: source, AccessibleTopology: []*csi.Topology{h.topology()}}
	return &csi.CreateVolumeResponse{Volume: created}, nil
}

func (h *hostpath) create(id string, isBlock bool, bytes int64, source *volume) *volume {
	created := &volume{path: filepath.Join(dataDirectory, id), targets: map[string]bool{}}
	switch {
	case source != nil:
		run("cp", "-a", source.path, created.path)
	case isBlock:
		check(os.WriteFile(created.path, nil, 0o600))
	default:
		check(os.Mkdir(created.path, 0o777))
	}
	if isBlock {
		check(os.Truncate(created.path, bytes))
		created.device = run("losetup", "--find", "--show", created.path)
	}
	h.volumes[id] = created
	return created
}

func (h *hostpath) DeleteVolume(_ context.Context, request *csi.DeleteVolumeRequest) (*csi.DeleteVolumeResponse, error) {
	if found := h.volumes[request.VolumeId]; found != nil {
		if found.isStaged {
			return nil, status.Error(codes.FailedPrecondition, "the volume is still staged")
		}
		h.remove(request.VolumeId)
	}
	return &csi.DeleteVolumeResponse{}, nil
}

func (h *hostpath) remove(id string) {
	if device := h.volumes[id].device; device != "" {
		run("losetup", "--detach", device)
	}
	check(os.RemoveAll(h.volumes[id].path))
	delete(h.volumes, id)
}

func (*hostpath) ControllerModifyVolume(context.Context, *csi.ControllerModifyVolumeRequest) (*csi.ControllerModifyVolumeResponse, error) {
	return &csi.ControllerModifyVolumeResponse{}, nil
}

func (*hostpath) ControllerExpandVolume(_ context.Context, request *csi.ControllerExpandVolumeRequest) (*csi.ControllerExpandVolumeResponse, error) {
	return &csi.ControllerExpandVolumeResponse{CapacityBytes: request.CapacityRange.GetRequiredBytes(), NodeExpansionRequired: true}, nil
}

func (*hostpath) NodeExpandVolume(_ context.Context, request *csi.NodeExpandVolumeRequest) (*csi.NodeExpandVolumeResponse, error) {
	_, err := os.Stat(request.VolumePath)
	return &csi.NodeExpandVolumeResponse{}, err
}

func (h *hostpath) NodeStageVolume(_ context.Context, request *csi.NodeStageVolumeRequest) (*csi.NodeStageVolumeResponse, error) {
	h.volumes[request.VolumeId].isStaged = true
	return &csi.NodeStageVolumeResponse{}, nil
}

func (h *hostpath) NodeUnstageVolume(_ context.Context, request *csi.NodeUnstageVolumeRequest) (*csi.NodeUnstageVolumeResponse, error) {
	if len(h.volumes[request.VolumeId].targets) > 0 {
		return nil, status.Error(codes.FailedPrecondition, "the volume is still published")
	}
	h.volumes[request.VolumeId].isStaged = false
	return &csi.NodeUnstageVolumeResponse{}, nil
}

func (h *hostpath) NodePublishVolume(_ context.Context, request *csi.NodePublishVolumeRequest) (*csi.NodePublishVolumeResponse, error) {
	found, target := h.volumes[request.VolumeId], request.TargetPath
	if found == nil && request.VolumeContext["csi.storage.k8s.io/ephemeral"] == "true" {
		found = h.create(request.VolumeId, false, 0, nil)
		found.isInline = true
	}
	if found == nil || !found.isStaged && !found.isInline {
		return nil, status.Error(codes.FailedPrecondition, "the volume is not staged")
	}
	if !found.targets[target] {
		source := found.path
		if found.device != "" {
			source = found.device
			check(os.WriteFile(target, nil, 0o600))
		} else if err := os.Mkdir(target, 0o750); err != nil && !os.IsExist(err) {
			return nil, err
		}
		check(unix.Mount(source, target, "", unix.MS_BIND, ""))
		if request.Readonly {
			check(unix.Mount("", target, "", unix.MS_BIND|unix.MS_REMOUNT|unix.MS_RDONLY, ""))
		}
		found.targets[target] = true
	}
	return &csi.NodePublishVolumeResponse{}, nil
}

func (h *hostpath) NodeUnpublishVolume(_ context.Context, request *csi.NodeUnpublishVolumeRequest) (*csi.NodeUnpublishVolumeResponse, error) {
	if found := h.volumes[request.VolumeId]; found != nil && found.targets[request.TargetPath] {
		if err := unix.Unmount(request.TargetPath, 0); err != nil {
			return nil, err
		}
		check(os.Remove(request.TargetPath))
		delete(found.targets, request.TargetPath)
		if found.isInline {
			h.remove(request.VolumeId)
		}
	}
	return &csi.NodeUnpublishVolumeResponse{}, nil
}

func (*hostpath) NodeGetVolumeStats(_ context.Context, request *csi.NodeGetVolumeStatsRequest) (*csi.NodeGetVolumeStatsResponse, error) {
	var disk unix.Statfs_t
	err := unix.Statfs(request.VolumePath, &disk)
	usage := func(unit csi.VolumeUsage_Unit, total, free uint64, size int64) *csi.VolumeUsage {
		return &csi.VolumeUsage{Unit: unit, Total: int64(total) * size, Available: int64(free) * size, Used: int64(total-free) * size}
	}
	both := []*csi.VolumeUsage{usage(csi.VolumeUsage_BYTES, disk.Blocks, disk.Bfree, disk.Bsize), usage(csi.VolumeUsage_INODES, disk.Files, disk.Ffree, 1)}
	return &csi.NodeGetVolumeStatsResponse{Usage: both}, err
}

func run(program string, arguments ...string) string {
	command := exec.Command(program, arguments...)
	command.Stderr = os.Stderr
	return strings.TrimSpace(string(must(command.Output())))
}
