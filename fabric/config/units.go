package config

import (
	"fmt"
	"math/big"
	"regexp"
	"strings"
	"time"
)

// Size is a number of bytes, written with a unit: "512MiB", "10 GB", "1.5T". Case does not matter. As in
// Kubernetes, K, M, G, T and P are powers of 1000, and Ki, Mi, Gi, Ti and Pi are powers of 1024.
type Size struct{ Bytes int64 }

// A comma is refused, because 1,500 is 1.5 in half of the world.
var sizeSyntax = regexp.MustCompile(`^\+?(\d+\.?\d*|\.\d+) ?(\pL*)$`)

var sizeUnit = regexp.MustCompile(`^(?:([kmgtp])(i?)b?|b|bytes?)$`)

// UnmarshalText implements encoding.TextUnmarshaler.
func (s *Size) UnmarshalText(text []byte) error {
	m := sizeSyntax.FindStringSubmatch(normalize(string(text)))
	if m == nil {
		return fmt.Errorf(`invalid size %q: want a number without separators and a unit, such as "512MiB" or "1.5TB"`, text)
	}
	n, _ := new(big.Rat).SetString(m[1])
	switch unit := sizeUnit.FindStringSubmatch(m[2]); {
	case m[2] == "" && n.Sign() != 0:
		return fmt.Errorf("size %q has no unit: add B, kB, MB, GB, TB, KiB, MiB, GiB or TiB", text)
	case unit == nil && m[2] != "":
		return fmt.Errorf("size %q has an unknown unit: want B, kB, MB, GB, TB, KiB, MiB, GiB or TiB", text)
	case unit != nil && unit[1] != "":
		base := big.NewRat(1000, 1)
		if unit[2] == "i" {
			base = big.NewRat(1024, 1)
		}
		for range strings.Index("kmgtp", unit[1]) + 1 {
			n.Mul(n, base)
		}
	case !n.IsInt():
		return fmt.Errorf("size %q is not a whole number of bytes", text)
	}
	bytes, ok := truncate(n)
	if !ok {
		return fmt.Errorf("size %q is out of range", text)
	}
	s.Bytes = bytes
	return nil
}

// String returns the size in the largest binary unit that represents it exactly.
func (s Size) String() string {
	n, unit := s.Bytes, "B"
	for _, larger := range []string{"KiB", "MiB", "GiB", "TiB"} {
		if n == 0 || n%1024 != 0 {
			break
		}
		n, unit = n/1024, larger
	}
	return fmt.Sprint(n, unit)
}

// normalize returns text in lower case, with single spaces between its words.
func normalize(text string) string { return strings.ToLower(strings.Join(strings.Fields(text), " ")) }

// truncate drops the fraction. It refuses huge numbers, and tiny ones: zero often means "no limit".
func truncate(r *big.Rat) (n int64, ok bool) {
	whole := new(big.Int).Quo(r.Num(), r.Denom())
	return whole.Int64(), whole.IsInt64() && whole.Int64() <= 1<<62 && whole.Sign() == r.Sign()
}

// Duration is a time span in the syntax of ParseDuration.
type Duration struct{ time.Duration }

// UnmarshalText implements encoding.TextUnmarshaler.
func (d *Duration) UnmarshalText(text []byte) (err error) {
	d.Duration, err = ParseDuration(string(text))
	return err
}

var durationTerm = regexp.MustCompile(`^(\d+\.?\d*|\.\d+) ?(\pL*) ?`)

var durationUnits = map[time.Duration]*regexp.Regexp{
	time.Millisecond:   regexp.MustCompile(`^(ms|msecs?|milliseconds?)$`),
	time.Second:        regexp.MustCompile(`^(s|secs?|seconds?)$`),
	time.Minute:        regexp.MustCompile(`^(m|mins?|minutes?)$`),
	time.Hour:          regexp.MustCompile(`^(h|hrs?|hours?)$`),
	24 * time.Hour:     regexp.MustCompile(`^(d|days?)$`),
	7 * 24 * time.Hour: regexp.MustCompile(`^(w|weeks?)$`),
}

var monthsOrMinutes = regexp.MustCompile(`[\d\s]M($|[\d\s])`)

// ParseDuration accepts what time.ParseDuration does, except negative values, and also days, weeks, spaces and
// spelled-out units: "30d", "1h 30min", "2 weeks".
func ParseDuration(text string) (time.Duration, error) {
	if d, err := time.ParseDuration(text); err == nil && d >= 0 {
		return d, nil
	}
	if monthsOrMinutes.MatchString(text) {
		return 0, fmt.Errorf("duration %q is ambiguous: use m for minutes, or d for days instead of months", text)
	}
	sum := new(big.Rat)
	for rest := normalize(text); ; {
		m := durationTerm.FindStringSubmatch(rest)
		if m == nil {
			return 0, fmt.Errorf(`invalid duration %q: want a positive number and a unit, such as "15s" or "30d"`, text)
		}
		var unit time.Duration
		for length, names := range durationUnits {
			if names.MatchString(m[2]) {
				unit = length
			}
		}
		if unit == 0 {
			return 0, fmt.Errorf("duration %q needs one of the units ms, s, m, h, d and w", text)
		}
		n, _ := new(big.Rat).SetString(m[1])
		sum.Add(sum, n.Mul(n, big.NewRat(int64(unit), 1)))
		if rest = rest[len(m[0]):]; rest == "" {
			break
		}
	}
	n, ok := truncate(sum)
	if !ok {
		return 0, fmt.Errorf("duration %q is out of range", text)
	}
	return time.Duration(n), nil
}
