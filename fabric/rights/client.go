package rights

// ClientMoved says that another node has claimed an NFS client, and waits until this node has released its own claim.
type ClientMoved struct{ Number uint32 }

func (*ClientMoved) message() {}
