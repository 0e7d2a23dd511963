package story

import (
	"crypto/sha256"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"time"
)

// standInVariable makes the test binary run a standIn.
const standInVariable = "SPOKEFS_STORY_JOB"

// standIn uses files as deploy/examples/fsdp/train.py does. Its weights depend on every byte that it has read.
type standIn struct {
	data, checkpoints string
	steps, every      int

	began   time.Time
	step    int
	weights []byte
}

const (
	ranks       = 2
	weightBytes = 512 << 10
)

func runStandIn() error {
	j := &standIn{began: time.Now(), weights: make([]byte, weightBytes)}
	flag.StringVar(&j.data, "data", "", "")
	flag.StringVar(&j.checkpoints, "checkpoints", "", "")
	flag.IntVar(&j.steps, "steps", 0, "")
	flag.IntVar(&j.every, "checkpoint-every", 0, "")
	flag.Parse()
	shards, err := os.ReadDir(j.data)
	if err = errors.Join(err, j.load()); err != nil {
		return err
	}
	j.print(event{Event: "start", Shards: len(shards), Weights: j.digest()})
	for j.step < j.steps {
		// From the end, so that the writer's shards are read first, and in the other region.
		batch, err := os.ReadFile(filepath.Join(j.data, shards[len(shards)-1-j.step%len(shards)].Name()))
		if err != nil {
			return err
		}
		began := time.Now()
		rand.NewChaCha8(sha256.Sum256(append(batch, j.weights...))).Read(j.weights)
		j.step++
		j.print(event{Event: "step", Seconds: time.Since(began).Seconds()})
		if j.step%j.every == 0 {
			if err := j.save(); err != nil {
				return err
			}
		}
	}
	return nil
}

// print reports an event, and waits until the story has acted on it.
func (j *standIn) print(e event) {
	e.Step, e.Time = j.step, time.Since(j.began).Seconds()
	json.NewEncoder(os.Stdout).Encode(e)
	if _, err := os.Stdin.Read(make([]byte, 1)); err != nil {
		os.Exit(1)
	}
}

func (j *standIn) digest() string { return fmt.Sprintf("%x", sha256.Sum256(j.weights)) }

func (j *standIn) part(dir string, rank int) (name string, weights []byte) {
	return filepath.Join(dir, fmt.Sprint("rank-", rank)), j.weights[rank*weightBytes/ranks:][:weightBytes/ranks]
}

// save writes a checkpoint, which counts once it has its .metadata. "saving" is printed when it is half written.
func (j *standIn) save() error {
	dir := filepath.Join(j.checkpoints, fmt.Sprintf("step-%08d", j.step))
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	if err := writeDurably(j.part(dir, 0)); err != nil {
		return err
	}
	j.print(event{Event: "saving", Weights: j.digest()})
	if err := writeDurably(j.part(dir, 1)); err != nil {
		return err
	}
	if err := writeDurably(filepath.Join(dir, ".metadata"), nil); err != nil {
		return err
	}
	j.print(event{Event: "saved"})
	return nil
}

func (j *standIn) load() error {
	dirs, err := os.ReadDir(j.checkpoints)
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		return err
	}
	for _, d := range slices.Backward(dirs) {
		dir := filepath.Join(j.checkpoints, d.Name())
		if _, err := os.Stat(filepath.Join(dir, ".metadata")); errors.Is(err, os.ErrNotExist) {
			continue
		}
		for rank := range ranks {
			name, weights := j.part(dir, rank)
			saved, err := os.ReadFile(name)
			if err != nil {
				return err
			}
			copy(weights, saved)
		}
		_, err := fmt.Sscanf(d.Name(), "step-%d", &j.step)
		return err
	}
	return nil
}
