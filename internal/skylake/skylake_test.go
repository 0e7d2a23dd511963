package skylake

import (
	"testing"

	"github.com/klauspost/cpuid/v2"
)

func TestOnlySkylakeLosesAVX512(t *testing.T) {
	for model, want := range map[int]bool{85: false, 106: true} {
		cpu := cpuid.CPUInfo{VendorID: cpuid.Intel, Family: 6, Model: model}
		cpu.Enable(cpuid.AVX512F)
		if hideAVX512(&cpu); cpu.Has(cpuid.AVX512F) != want {
			t.Errorf("model %d has AVX-512: %v", model, !want)
		}
	}
}
