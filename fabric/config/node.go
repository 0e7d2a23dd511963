package config

import "fmt"

// LoadNode is Load for a file that must describe a node.
func LoadNode(path string) (Config, error) {
	c, err := Load(path)
	if err == nil && c.Hub == nil && c.Spoke == nil {
		err = fmt.Errorf("%s has neither a [hub] nor a [spoke] table", path)
	}
	return c, err
}

// DataDir returns the data directory that has the node's admin socket. c must have a [hub] or a [spoke] table.
func (c Config) DataDir() string {
	if c.Hub != nil {
		return c.Hub.Data
	}
	return c.Spoke.Data
}
