package system

import "github.com/spokefs/spokefs/fabric/kv"

const kindPromotions byte = 'O' // without a name

// Promotion turns a standby's copy of the state into that of a new hub. It is never in a log.
type Promotion struct {
	Number uint64 // from 1 on
	// Missing names the namespaces that the standby does not have.
	Missing []string `json:",omitempty"`
}

// Promotions returns how many promotions of a standby have led to this hub.
func Promotions(v kv.View) uint64 {
	p, _ := get[Promotion](v, kindPromotions, "")
	return p.Number
}

// promote removes the missing namespaces without announcing that to spokes, which would delete their unpublished writes.
func promote(v kv.View, p *Promotion) Result {
	announced := GetRemovals(v).Recent
	for _, name := range p.Missing {
		n, _ := GetNamespace(v, name)
		removeNamespace(v, &Removal{Name: name, ID: n.Info.ID, Force: true})
	}
	v.Set(key(kindRemovals, ""), encode(Removals{Count: GetRemovals(v).Count, Recent: announced}))
	v.Set(key(kindPromotions, ""), encode(p))
	return reborn(v)
}
