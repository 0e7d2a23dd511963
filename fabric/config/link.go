package config

import (
	"errors"
	"fmt"
	"regexp"
)

func (c SpokeLink) validate() error {
	errs := []error{
		checkWindow("spoke.link.window", c.Window),
		checkCount("spoke.link.min_connections", c.MinConnections, 256),
		checkCount("spoke.link.max_connections", c.MaxConnections, 256),
		atLeast("spoke.link.in_flight", c.InFlight, 16<<20),
		checkAlgorithm("spoke.link.congestion_control", c.CongestionControl),
	}
	if c.MaxConnections > 0 && c.MinConnections > c.MaxConnections {
		errs = append(errs, fmt.Errorf("spoke.link.min_connections is %d, more than max_connections", c.MinConnections))
	}
	return errors.Join(errs...)
}

func (c HubLink) validate() error {
	return errors.Join(
		checkWindow("hub.link.window", c.Window),
		checkCount("hub.link.uploads", c.Uploads, 1024),
		atLeast("hub.link.upload_memory", c.UploadMemory, 64<<20),
		checkAlgorithm("hub.link.congestion_control", c.CongestionControl),
	)
}

func checkWindow(key string, s Size) error {
	if s.Bytes > 1<<30 {
		return fmt.Errorf("%s must be at most 1GiB", key)
	}
	return atLeast(key, s, 1<<20)
}

func checkCount(key string, n, most int) error {
	if n < 0 || n > most {
		return fmt.Errorf("%s is %d, but must be from 1 to %d", key, n, most)
	}
	return nil
}

var algorithmName = regexp.MustCompile(`^[a-z0-9_]{0,15}$`)

func checkAlgorithm(key, name string) error {
	if !algorithmName.MatchString(name) {
		return fmt.Errorf(`%s is %q, but must be the kernel's name of an algorithm, such as "bbr" or "cubic"`, key, name)
	}
	return nil
}
