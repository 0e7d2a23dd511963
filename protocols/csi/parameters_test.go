package csi

import (
	"strings"
	"testing"

	spec "github.com/container-storage-interface/spec/lib/go/csi"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

func TestBadCapabilities(t *testing.T) {
	const many = spec.VolumeCapability_AccessMode_MULTI_NODE_MULTI_WRITER
	mount := func(mode spec.VolumeCapability_AccessMode_Mode, m *spec.VolumeCapability_MountVolume) *spec.VolumeCapability {
		return &spec.VolumeCapability{AccessType: &spec.VolumeCapability_Mount{Mount: m}, AccessMode: &spec.VolumeCapability_AccessMode{Mode: mode}}
	}
	for want, c := range map[string]*spec.VolumeCapability{
		"volumeMode":                {AccessType: &spec.VolumeCapability_Block{Block: &spec.VolumeCapability_BlockVolume{}}},
		"SINGLE_NODE_SINGLE_WRITER": mount(spec.VolumeCapability_AccessMode_SINGLE_NODE_SINGLE_WRITER, &spec.VolumeCapability_MountVolume{}),
		"MULTI_NODE_SINGLE_WRITER":  mount(spec.VolumeCapability_AccessMode_MULTI_NODE_SINGLE_WRITER, &spec.VolumeCapability_MountVolume{}),
		"fsType":                    mount(many, &spec.VolumeCapability_MountVolume{FsType: "ext4"}),
		"fsGroup":                   mount(many, &spec.VolumeCapability_MountVolume{VolumeMountGroup: "-1"}),
		`"password"`:                mount(many, &spec.VolumeCapability_MountVolume{MountFlags: []string{"ro,password=secret"}}),
		`"noexec"`:                  mount(many, &spec.VolumeCapability_MountVolume{MountFlags: []string{"noexec"}}),
		`"passthrough"`:             mount(many, &spec.VolumeCapability_MountVolume{MountFlags: []string{"passthrough=much"}}),
	} {
		_, err := parseAccess(c)
		if s := status.Convert(err); s.Code() != codes.InvalidArgument || !strings.Contains(s.Message(), want) || strings.Contains(s.Message(), "secret") {
			t.Errorf("got %v, want an error that names %s", err, want)
		}
	}
}

func TestCapacity(t *testing.T) {
	for _, c := range []struct {
		least, most, want int64
		code              codes.Code
	}{{0, 0, defaultCapacity, codes.OK}, {5, 0, 5, codes.OK}, {0, 7, 7, codes.OK}, {5, 7, 5, codes.OK}, {7, 5, 0, codes.OutOfRange}, {-1, 0, 0, codes.InvalidArgument}} {
		if got, err := capacityFor(&spec.CapacityRange{RequiredBytes: c.least, LimitBytes: c.most}); got != c.want || status.Code(err) != c.code {
			t.Errorf("%+v: got %d, %v", c, got, err)
		}
	}
}

func TestBadHoldTimes(t *testing.T) {
	for _, c := range []struct{ durable, hold string }{{"hub", "1h"}, {"spoke", "long"}, {"spoke", "-1h"}, {"spoke", ""}} {
		_, err := parseClass(map[string]string{"namespace": "main", "durable": c.durable, "hold-max": c.hold})
		if s := status.Convert(err); s.Code() != codes.InvalidArgument || !strings.Contains(s.Message(), "hold-max") {
			t.Errorf("%+v: %v", c, err)
		}
	}
}
