package config

// S3 configures the S3 front end.
type S3 struct {
	// Listen is the address for S3. Default: S3 is off.
	Listen string `toml:"listen" type:"address"`
	// Region is the region that clients sign requests for. Default "us-east-1".
	Region string `toml:"region"`
	// BucketsIn is a namespace in which S3 clients may create buckets: directories of its root, each with its own
	// portal. Only in a hub's file. Default: only the operator creates buckets.
	BucketsIn string `toml:"buckets_in"`
}

func (c S3) validate() error { return checkAddress("spoke.s3.listen", c.Listen, false) }
