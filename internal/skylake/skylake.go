// Package skylake hides AVX-512 on Xeons of the Skylake family, where it slows all other work by more than it speeds up hashing.
//
// Import it for its effect. The BLAKE3 library picks its instructions when it is initialized. That comes later, because Go
// initializes the packages that are ready in the order of their paths.
package skylake

import "github.com/klauspost/cpuid/v2"

func init() { hideAVX512(&cpuid.CPU) }

func hideAVX512(cpu *cpuid.CPUInfo) {
	if cpu.VendorID == cpuid.Intel && cpu.Family == 6 && cpu.Model == 85 {
		cpu.Disable(cpuid.AVX512F)
	}
}
