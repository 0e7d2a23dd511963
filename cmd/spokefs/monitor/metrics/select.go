package metrics

import (
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/observe"
)

// The functions here select the part of a snapshot that a metric is about. A node without that part has no such metric.

type collect = func(s *Snapshot, out samples)

func bit(b bool) float64 {
	if b {
		return 1
	}
	return 0
}

func ofNode(value func(*Snapshot) float64) collect {
	return func(s *Snapshot, out samples) { out.add(value(s)) }
}

func ofHub(value func(*Snapshot) float64) collect {
	return func(s *Snapshot, out samples) {
		if len(s.Groups) > 0 {
			out.add(value(s))
		}
	}
}

func ofLink(value func(*admin.Link) float64) collect {
	return func(s *Snapshot, out samples) {
		if s.Link != nil {
			out.add(value(s.Link))
		}
	}
}

func eachFlow(add func(f *admin.Flow, direction string, out samples)) collect {
	return func(s *Snapshot, out samples) {
		if s.Link != nil {
			add(&s.Link.Down, "down", out)
			add(&s.Link.Up, "up", out)
		}
	}
}

func perFlow(value func(*admin.Flow) float64) collect {
	return eachFlow(func(f *admin.Flow, direction string, out samples) { out.add(value(f), direction) })
}

func eachSpokeNamespace(add func(n *admin.Namespace, out samples)) collect {
	return func(s *Snapshot, out samples) {
		for i := range s.Namespaces {
			if n := &s.Namespaces[i]; n.Spoke != nil {
				add(n, out)
			}
		}
	}
}

func perSpokeNamespace(value func(*admin.Namespace) float64) collect {
	return eachSpokeNamespace(func(n *admin.Namespace, out samples) { out.add(value(n), n.Name) })
}

func perHubNamespace(value func(*admin.Namespace) float64) collect {
	return func(s *Snapshot, out samples) {
		for i := range s.Namespaces {
			if n := &s.Namespaces[i]; n.Hub != nil {
				out.add(value(n), n.Name)
			}
		}
	}
}

func perBucketSpace(add func(*admin.BucketSpace, samples)) collect {
	return func(s *Snapshot, out samples) {
		for i := range s.Namespaces {
			if hub := s.Namespaces[i].Hub; hub != nil && hub.Space != nil {
				add(hub.Space, out)
			}
		}
	}
}

func perGroup(value func(*admin.Group) float64) collect {
	return func(s *Snapshot, out samples) {
		for i := range s.Groups {
			out.add(value(&s.Groups[i]), s.Groups[i].Name)
		}
	}
}

func perCache(value func(*admin.Cache) int64) collect {
	return func(s *Snapshot, out samples) {
		out.add(float64(value(&s.Cache)), "spoke")
		if s.HubCache != nil {
			out.add(float64(value(s.HubCache)), "hub")
		}
	}
}

// frontEnds selects all protocols that clients speak, in place of one protocol's name.
const frontEnds = ""

// eachOp calls add for the operations of a protocol, with their labels.
func eachOp(protocol string, add func(c *observe.Counts, labels []string, out samples)) collect {
	return func(s *Snapshot, out samples) {
		for i := range s.Ops {
			switch c := &s.Ops[i]; {
			case c.Protocol == protocol:
				add(c, []string{c.Name}, out)
			case protocol == frontEnds && c.Protocol != observe.Hub && c.Protocol != observe.Bucket:
				add(c, []string{c.Protocol, c.Name}, out)
			}
		}
	}
}

func calls(protocol string) collect {
	return eachOp(protocol, func(c *observe.Counts, labels []string, out samples) { out.add(float64(c.Calls), labels...) })
}

func callErrors(protocol string) collect {
	return eachOp(protocol, func(c *observe.Counts, labels []string, out samples) {
		out.add(float64(c.Refused), append(labels, observe.Refused.String())...)
		out.add(float64(c.Failed), append(labels, observe.Failed.String())...)
	})
}

// latencies leaves out operations that were never called, because each histogram is 16 time series.
func latencies(protocol string) collect {
	return eachOp(protocol, func(c *observe.Counts, labels []string, out samples) {
		if c.Calls > 0 {
			out.addLatencies(c, labels...)
		}
	})
}

func callBytes(protocol string) collect {
	return eachOp(protocol, func(c *observe.Counts, labels []string, out samples) {
		if c.Reads() || c.Writes() {
			out.add(float64(c.Bytes), labels...)
		}
	})
}
