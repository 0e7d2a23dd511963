package system

import (
	"fmt"
	"slices"
	"strings"
)

// MaxLabelValues limits the values that a rule lists for one label, in Allow and in Deny.
const MaxLabelValues = 256

// Labels say where a spoke is. The hub's administrator sets them, and a spoke has no say.
type Labels struct {
	Region   string `json:"region,omitempty"`
	Country  string `json:"country,omitempty"` // two letters
	Provider string `json:"provider,omitempty"`
}

// LabelValues lists values of each label.
type LabelValues struct {
	Region   []string `json:"region,omitempty"`
	Country  []string `json:"country,omitempty"`
	Provider []string `json:"provider,omitempty"`
}

// ResidencyRule says which spokes may cache a namespace. A spoke that lacks a label which the rule names is barred,
// since it could be anywhere. The zero rule bars none.
type ResidencyRule struct {
	Allow   LabelValues `json:"allow,omitzero"`     // each label that is named must have one of these values
	Deny    LabelValues `json:"deny,omitzero"`      // and none of these
	HubOnly bool        `json:"hub_only,omitempty"` // bars all spokes
}

// labelNames has the order of the results of values.
var labelNames = [...]string{"region", "country", "provider"}

func (l Labels) values() [3]string { return [...]string{l.Region, l.Country, l.Provider} }

func (l LabelValues) values() [3][]string { return [...][]string{l.Region, l.Country, l.Provider} }

func (l LabelValues) none() bool { return len(l.Region)+len(l.Country)+len(l.Provider) == 0 }

// String returns the labels that are set, such as "region=eu-west country=de".
func (l Labels) String() string {
	var parts []string
	for i, value := range l.values() {
		if value != "" {
			parts = append(parts, labelNames[i]+"="+value)
		}
	}
	return strings.Join(parts, " ")
}

// Check returns an error that names a malformed value.
func (l Labels) Check() error {
	for i, value := range l.values() {
		if err := checkLabel(labelNames[i], value); value != "" && err != nil {
			return err
		}
	}
	return nil
}

// checkLabel admits one spelling of a country, so that a rule that denies "us" cannot miss a spoke in "USA".
func checkLabel(name, value string) error {
	const letters = "abcdefghijklmnopqrstuvwxyz"
	if name == "country" && (len(value) != 2 || strings.Trim(value, letters) != "") {
		return fmt.Errorf("a country must be a code of two lower-case letters, such as de, got %.80q", value)
	}
	if value == "" || len(value) > MaxName || strings.Trim(value, letters+"0123456789-.") != "" {
		return fmt.Errorf("a %s must be 1 to %d characters from a-z, 0-9, - and ., got %.80q", name, MaxName, value)
	}
	return nil
}

// IsZero reports whether the rule bars no spoke.
func (r ResidencyRule) IsZero() bool { return !r.HubOnly && r.Allow.none() && r.Deny.none() }

// Check returns an error that names a malformed or contradictory part.
func (r ResidencyRule) Check() error {
	if r.HubOnly && !(r.Allow.none() && r.Deny.none()) {
		return fmt.Errorf("a rule that keeps a namespace at the hub cannot also name labels")
	}
	for i, name := range labelNames {
		allow, deny := r.Allow.values()[i], r.Deny.values()[i]
		if max(len(allow), len(deny)) > MaxLabelValues {
			return fmt.Errorf("a rule lists at most %d values of %s", MaxLabelValues, name)
		}
		for _, value := range slices.Concat(allow, deny) {
			if err := checkLabel(name, value); err != nil {
				return err
			}
			if slices.Contains(allow, value) && slices.Contains(deny, value) {
				return fmt.Errorf("the rule both allows and denies the %s %s", name, value)
			}
		}
	}
	return nil
}

// Bars returns why the rule bars a spoke with these labels, or "" if it does not.
func (r ResidencyRule) Bars(l Labels) string {
	if r.HubOnly {
		return "the namespace stays at the hub"
	}
	for i, value := range l.values() {
		switch allow, deny := r.Allow.values()[i], r.Deny.values()[i]; {
		case value == "" && len(allow)+len(deny) > 0:
			return "it has no " + labelNames[i] + " label"
		case slices.Contains(deny, value):
			return labelNames[i] + " " + value + " is denied"
		case len(allow) > 0 && !slices.Contains(allow, value):
			return labelNames[i] + " " + value + " is not allowed"
		}
	}
	return ""
}

// String returns the rule as text, such as "country is de or fr, and provider is not acme".
func (r ResidencyRule) String() string {
	if r.HubOnly {
		return "only at the hub"
	}
	var parts []string
	for i, name := range labelNames {
		if allow := r.Allow.values()[i]; len(allow) > 0 {
			parts = append(parts, name+" is "+strings.Join(allow, " or "))
		}
		if deny := r.Deny.values()[i]; len(deny) > 0 {
			parts = append(parts, name+" is not "+strings.Join(deny, " or "))
		}
	}
	if len(parts) == 0 {
		return "none"
	}
	return strings.Join(parts, ", and ")
}
