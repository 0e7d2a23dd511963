package planner

// At a site of several nodes, the owners of the chunks keep a data set. What one node fetches ahead only passes through its
// memory, and anything more that it held would displace its own share.

// Transit is implemented by Effects whose node can be part of a site.
type Transit interface {
	// TransitRoom returns the bytes that can wait in memory for their readers, or 0 if the node keeps data sets by itself.
	TransitRoom() int64
}

func (p *Planner) measureTransit() {
	if t, ok := p.effects.(Transit); ok {
		p.transit = t.TransitRoom()
	}
}

// transitReach returns how many visits ahead an order is worth fetching.
func (p *Planner) transitReach(s *dataSet) int {
	if s.sliced() {
		return s.records.slicing.reach / s.orders.lanes()
	}
	if p.transit == 0 {
		return never
	}
	return max(2*p.soon(s), int(p.transit/s.meanSize())/s.orders.lanes())
}
