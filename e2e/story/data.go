package story

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"golang.org/x/sync/errgroup"
)

// The job's directories, on a mount and on a disk alike.
const (
	dataDir       = "tokens"
	checkpointDir = "checkpoints"
)

// sourceBucket has the data set before the import.
const sourceBucket = "datasets"

// parallel is the number of files or objects that are transferred at once. It is enough to fill a link.
const parallel = 32

// shard returns the name and the content of a shard. The content cannot be compressed.
func (s *story) shard(i int) (name string, content []byte) {
	name = fmt.Sprintf("%s/shard-%05d.bin", dataDir, i)
	var seed [32]byte
	copy(seed[:], name)
	content = make([]byte, s.ShardBytes)
	rand.NewChaCha8(seed).Read(content)
	return name, content
}

// each calls f for the numbers from first up to end, several at a time.
func each(first, end int, f func(i int) error) error {
	var g errgroup.Group
	g.SetLimit(parallel)
	for i := first; i < end; i++ {
		g.Go(func() error { return f(i) })
	}
	return g.Wait()
}

// putShards stores the shards for the import in the source bucket, from within its region.
func (s *story) putShards() {
	client := s.home.S3(s, s.store)
	s.must(each(0, s.Imported, func(i int) error {
		name, content := s.shard(i)
		_, err := client.PutObject(s.Context(),
			&s3.PutObjectInput{Bucket: aws.String(sourceBucket), Key: &name, Body: bytes.NewReader(content)})
		return err
	}))
}

func (s *story) importShards(flags ...string) {
	_, err := s.home.S3(s, s.store).CreateBucket(s.Context(), &s3.CreateBucketInput{Bucket: aws.String(sourceBucket)})
	s.must(err)
	s.putShards()
	args := []string{"import", "s3://" + sourceBucket + "/" + dataDir, "main:/" + dataDir, "--socket", s.leader().Socket()}
	out, err := s.world.Spokefs(append(args, flags...)...)
	if err != nil {
		s.Fatalf("import: %v: %s", err, out)
	}
}

// writeShards extends the data set through the mount of the region in which the job does not start.
func (s *story) writeShards() {
	s.must(each(s.Imported, s.Imported+s.Written, func(i int) error {
		name, content := s.shard(i)
		return writeDurably(filepath.Join(s.east.mount, name), content)
	}))
}

func writeDurably(name string, content []byte) error {
	f, err := os.Create(name)
	if err != nil {
		return err
	}
	_, err = f.Write(content)
	return errors.Join(err, f.Sync(), f.Close())
}
