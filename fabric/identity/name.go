package identity

// SessionName returns the name under which a spoke node holds sessions.
func (p Peer) SessionName() string { return p.Spoke + "/" + p.Node }
