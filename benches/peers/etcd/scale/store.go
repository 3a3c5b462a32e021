package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// One member is filled, hashed, saved and restored. Then a second one joins, and has to have the same hash.
func largeStore(c *cluster) {
	ctx, first, path := context.Background(), c.members[0], filepath.Join(c.dir, "snapshot.db")
	c.measure("store, fill", func() error { c.fill(*storeMB*1e6 / *value, *value); return nil })
	c.awaitIdle()
	c.record("store, fill: directory", "MB", megabytes(first.dir))
	var hash uint32
	c.measure("store, hash", func() (err error) { hash, err = first.hash(ctx); return err })
	file, err := os.Create(path)
	must("create a file", err)
	c.measure("store, save", func() error { return errors.Join(first.save(ctx, file), file.Close()) })
	c.record("store, save: file", "MB", megabytes(path))

	c.kill()
	must("remove the data directory", os.RemoveAll(first.dir))
	c.restoreFrom(path, first)
	must("remove the snapshot", os.Remove(path))
	c.measure("store, start", func() error { c.start(first, "new"); return c.await(workTimeout) })

	c.measure("store, new member", c.join)
	c.measure("store, its hash", func() error {
		copied, err := c.members[1].hash(ctx)
		return expect("as the hash", int64(copied), int(hash), err)
	})
}

func (c *cluster) restoreFrom(path string, m *member) {
	command := exec.Command(c.restore[0], slices.Concat(c.restore[1:], []string{path}, c.flags(m))...)
	var output strings.Builder
	command.Stderr = &output
	must("restore the snapshot", command.Start())
	var peak float64
	stop := every(20*time.Millisecond, func() { peak = max(peak, memoryOf(command.Process)) })
	err := command.Wait()
	stop()
	if err != nil {
		fmt.Fprint(os.Stderr, output.String())
	}
	must("restore the snapshot", err)
	used := command.ProcessState
	c.record("store, restore: processor time", "s", (used.UserTime() + used.SystemTime()).Seconds())
	c.record("store, restore: peak memory", "MB", peak)
	c.record("store, restore: directory", "MB", megabytes(m.dir))
}

// Returns the size of a file or directory. Errors are ignored, because a running member may remove
// files during the walk.
func megabytes(path string) (sum float64) {
	_ = filepath.Walk(path, func(_ string, file fs.FileInfo, err error) error {
		if err == nil {
			sum += float64(file.Size()) / 1e6
		}
		return nil
	})
	return sum
}
