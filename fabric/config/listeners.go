package config

import "reflect"

// Listener is an address on which a node listens, and the key that sets it.
type Listener struct{ Key, Address string }

// Listeners returns the TCP addresses on which the node listens.
func (c Config) Listeners() []Listener { return listeners("", reflect.ValueOf(c)) }

func listeners(prefix string, table reflect.Value) (all []Listener) {
	if table = reflect.Indirect(table); table.Kind() != reflect.Struct {
		return nil
	}
	for field, value := range table.Fields() {
		key := field.Tag.Get("toml")
		switch {
		case key == "" || key == "-":
		case field.Tag.Get("type") != "address":
			all = append(all, listeners(prefix+key+".", value)...)
		case value.String() != "" && (key == "listen" || key == "cluster" || key == "portmap"):
			all = append(all, Listener{prefix + key, value.String()})
		}
	}
	return all
}
