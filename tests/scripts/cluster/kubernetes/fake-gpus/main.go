// Fake-gpus gives one node of the test cluster two GPUs that do not exist. It is a device plugin for nvidia.com/gpu, and a
// driver for ResourceClaims. Like NVIDIA's plugin, it mounts the driver's library into each container that gets a card.
//
// usage: fake-gpus KUBELET_FOLDER DRIVER_FOLDER
//
// DRIVER_FOLDER has libnvidia-ml.so.1, built from agent/tests/agent/gpus/nvml.c, and a file of cards for each GPU.
package main

import (
	"context"
	"log"
	"net"
	"os"
	"path/filepath"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	plugin "k8s.io/kubelet/pkg/apis/deviceplugin/v1beta1"
	dra "k8s.io/kubelet/pkg/apis/dra/v1"
	registry "k8s.io/kubelet/pkg/apis/pluginregistration/v1"
)

type devicePlugin struct {
	plugin.UnimplementedDevicePluginServer
	driver string
}

func (devicePlugin) GetDevicePluginOptions(context.Context, *plugin.Empty) (*plugin.DevicePluginOptions, error) {
	return &plugin.DevicePluginOptions{}, nil
}

func (devicePlugin) ListAndWatch(_ *plugin.Empty, stream plugin.DevicePlugin_ListAndWatchServer) error {
	cards := []*plugin.Device{{ID: "GPU-a", Health: plugin.Healthy}, {ID: "GPU-b", Health: plugin.Healthy}}
	err := stream.Send(&plugin.ListAndWatchResponse{Devices: cards})
	<-stream.Context().Done()
	return err
}

// Allocate serves containers that ask for one card.
func (p devicePlugin) Allocate(_ context.Context, request *plugin.AllocateRequest) (*plugin.AllocateResponse, error) {
	reply := &plugin.AllocateResponse{}
	for _, container := range request.ContainerRequests {
		reply.ContainerResponses = append(reply.ContainerResponses, &plugin.ContainerAllocateResponse{Mounts: []*plugin.Mount{
			{HostPath: filepath.Join(p.driver, "libnvidia-ml.so.1"), ContainerPath: "/usr/lib/libnvidia-ml.so.1", ReadOnly: true},
			{HostPath: filepath.Join(p.driver, container.DevicesIds[0]), ContainerPath: "/cards", ReadOnly: true},
		}})
	}
	return reply, nil
}

// A claimDriver accepts each claim and mounts nothing, since that takes CDI, which containerd has only since 1.7.
type claimDriver struct {
	registry.UnimplementedRegistrationServer
}

func (claimDriver) GetInfo(context.Context, *registry.InfoRequest) (*registry.PluginInfo, error) {
	return &registry.PluginInfo{Type: registry.DRAPlugin, Name: "gpu.example.com", SupportedVersions: []string{dra.DRAPluginService}}, nil
}

func (claimDriver) NotifyRegistrationStatus(context.Context, *registry.RegistrationStatus) (*registry.RegistrationStatusResponse, error) {
	return &registry.RegistrationStatusResponse{}, nil
}

func (claimDriver) NodePrepareResources(_ context.Context, request *dra.NodePrepareResourcesRequest) (*dra.NodePrepareResourcesResponse, error) {
	claims := map[string]*dra.NodePrepareResourceResponse{}
	for _, claim := range request.Claims {
		claims[claim.UID] = &dra.NodePrepareResourceResponse{}
	}
	return &dra.NodePrepareResourcesResponse{Claims: claims}, nil
}

func (claimDriver) NodeUnprepareResources(_ context.Context, request *dra.NodeUnprepareResourcesRequest) (*dra.NodeUnprepareResourcesResponse, error) {
	claims := map[string]*dra.NodeUnprepareResourceResponse{}
	for _, claim := range request.Claims {
		claims[claim.UID] = &dra.NodeUnprepareResourceResponse{}
	}
	return &dra.NodeUnprepareResourcesResponse{Claims: claims}, nil
}

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

func main() {
	kubelet, server := os.Args[1], grpc.NewServer()
	plugin.RegisterDevicePluginServer(server, devicePlugin{driver: os.Args[2]})
	registry.RegisterRegistrationServer(server, claimDriver{})
	dra.RegisterDRAPluginServer(server, claimDriver{})
	// The kubelet finds the driver by its socket, and must be told of the plugin.
	for _, folder := range []string{"device-plugins", "plugins_registry"} {
		go server.Serve(must(net.Listen("unix", filepath.Join(kubelet, folder, "gpus.sock"))))
	}
	address := "unix://" + filepath.Join(kubelet, "device-plugins/kubelet.sock")
	client := plugin.NewRegistrationClient(must(grpc.NewClient(address, grpc.WithTransportCredentials(insecure.NewCredentials()))))
	must(client.Register(context.Background(), &plugin.RegisterRequest{Version: plugin.Version, Endpoint: "gpus.sock", ResourceName: "nvidia.com/gpu"}))
	select {}
}
