package story

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"path/filepath"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"golang.org/x/sync/errgroup"
)

// copies runs the job without spokefs. A region first copies the data set and the last checkpoint from the bucket
// to its disk. Checkpoints are uploaded in the background, so that they too survive the loss of the region.
type copies struct {
	*story
	hasData   map[*site]bool
	lastSaved int
}

func (s *story) newCopies() *copies {
	s.putShards(s.Imported, s.Imported+s.Written)
	return &copies{story: s, hasData: map[*site]bool{}}
}

func checkpointName(step int) string { return fmt.Sprintf("%s/step-%08d", checkpointDir, step) }

func (c *copies) train(at *site, steps int) *Result {
	client := at.S3(c, c.store)
	began, bytesBefore := time.Now(), c.wan.Bytes(at.Region)
	if !c.hasData[at] {
		prefixes := []string{dataDir}
		if c.lastSaved > 0 {
			prefixes = append(prefixes, checkpointName(c.lastSaved))
		}
		c.must(c.download(client, at.disk, prefixes))
		c.hasData[at] = true
	}
	copying := time.Since(began)

	var uploads errgroup.Group
	var uploaded time.Duration // how long the upload of the last checkpoint took
	r := c.story.train(at, at.disk, steps, func(_ *job, e event) {
		if e.Event != "saved" {
			return
		}
		uploads.Go(func() error {
			began := time.Now()
			err := c.upload(client, at.disk, checkpointName(e.Step))
			if e.Step == steps {
				uploaded = time.Since(began)
			}
			return err
		})
	})
	c.must(uploads.Wait())
	c.lastSaved = r.lastSaved
	r.FirstBatch += copying
	r.Wall += copying + uploaded
	r.WANBytes = c.wan.Bytes(at.Region) - bytesBefore
	return r
}

func (c *copies) download(client *s3.Client, dir string, prefixes []string) error {
	var g errgroup.Group
	g.SetLimit(parallel)
	for _, prefix := range prefixes {
		if err := os.MkdirAll(filepath.Join(dir, prefix), 0o755); err != nil {
			return errors.Join(err, g.Wait())
		}
		pages := s3.NewListObjectsV2Paginator(client,
			&s3.ListObjectsV2Input{Bucket: aws.String(sourceBucket), Prefix: aws.String(prefix + "/")})
		for pages.HasMorePages() {
			page, err := pages.NextPage(c.Context())
			if err != nil {
				return errors.Join(err, g.Wait())
			}
			for _, object := range page.Contents {
				g.Go(func() error { return c.get(client, dir, *object.Key) })
			}
		}
	}
	return g.Wait()
}

func (c *copies) get(client *s3.Client, dir, key string) error {
	object, err := client.GetObject(c.Context(), &s3.GetObjectInput{Bucket: aws.String(sourceBucket), Key: &key})
	if err != nil {
		return err
	}
	defer object.Body.Close()
	f, err := os.Create(filepath.Join(dir, key))
	if err != nil {
		return err
	}
	_, err = io.Copy(f, object.Body)
	return errors.Join(err, f.Close())
}

func (c *copies) upload(client *s3.Client, dir, prefix string) error {
	files, err := os.ReadDir(filepath.Join(dir, prefix))
	if err != nil {
		return err
	}
	return each(0, len(files), func(i int) error {
		key := path.Join(prefix, files[i].Name())
		f, err := os.Open(filepath.Join(dir, key))
		if err != nil {
			return err
		}
		defer f.Close()
		_, err = client.PutObject(c.Context(), &s3.PutObjectInput{Bucket: aws.String(sourceBucket), Key: &key, Body: f})
		return err
	})
}
