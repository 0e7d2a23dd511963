package rights

// Plea says that the bucket has lost blobs. A node that has some of them in its cache puts them, in the
// class of scrub (A47). There is no other answer.
type Plea struct {
	Refs []byte // encoded storage.Refs, one after the other
}

func (*Plea) message() {}
