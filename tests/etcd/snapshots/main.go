// Opens snapshots with etcd's own store, and says what it found.
//
// bbolt's check does not see every shape that bbolt cannot change, so each store is also compacted,
// emptied, compacted again and defragmented, with a check after each step. Prints one line for each
// file, to be compared with what its writer says; exits with 1, or panics, at the first that etcd
// refuses. The files are changed.
package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"go.etcd.io/bbolt"
	"go.etcd.io/etcd/pkg/v3/traceutil"
	"go.etcd.io/etcd/server/v3/lease"
	"go.etcd.io/etcd/server/v3/storage/backend"
	"go.etcd.io/etcd/server/v3/storage/mvcc"
	"go.etcd.io/etcd/server/v3/storage/schema"
	"go.uber.org/zap"
)

var first, end = []byte("key/"), []byte("key0")

func main() {
	if len(os.Args) < 2 {
		fmt.Fprintln(os.Stderr, "usage: etcd-snapshots FILE...")
		os.Exit(2)
	}
	for _, file := range os.Args[1:] {
		found, err := exercise(file)
		if err != nil {
			fmt.Fprintf(os.Stderr, "%s: etcd refuses it: %v\n", file, err)
			os.Exit(1)
		}
		fmt.Printf("%s: %s\n", filepath.Base(file), found)
	}
}

func exercise(file string) (found string, err error) {
	read := func(db backend.Backend, store mvcc.KV) error {
		if err := compact(store); err != nil {
			return err
		}
		version, err := schema.DetectSchemaVersion(zap.NewNop(), db.ReadTx())
		if err != nil {
			return err
		}
		all, err := store.Range(context.Background(), first, end, mvcc.RangeOptions{})
		if err != nil {
			return err
		}
		found = fmt.Sprintf("version=%s revision=%d keys=%d", version, all.Rev, len(all.KVs))
		return nil
	}
	empty := func(db backend.Backend, store mvcc.KV) error {
		store.DeleteRange(first, end)
		store.Put([]byte("last"), nil, lease.NoLease)
		if err := compact(store); err != nil {
			return err
		}
		return db.Defrag()
	}
	if err := check(file); err != nil {
		return "", err
	}
	for _, step := range []func(backend.Backend, mvcc.KV) error{read, empty} {
		db := backend.NewDefaultBackend(zap.NewNop(), file)
		store := mvcc.NewStore(zap.NewNop(), db, &lease.FakeLessor{}, mvcc.StoreConfig{})
		if err := errors.Join(step(db, store), store.Close(), db.Close(), check(file)); err != nil {
			return "", err
		}
	}
	return found, nil
}

// compact drops the whole history, and waits until the pages have changed.
func compact(store mvcc.KV) error {
	done, err := store.Compact(traceutil.TODO(), store.Rev())
	if err != nil && !errors.Is(err, mvcc.ErrCompacted) {
		return err
	}
	<-done
	store.Commit()
	return nil
}

func check(file string) error {
	db, err := bbolt.Open(file, 0o400, &bbolt.Options{ReadOnly: true})
	if err != nil {
		return err
	}
	defer db.Close()
	return db.View(func(tx *bbolt.Tx) (all error) {
		for err := range tx.Check() {
			all = errors.Join(all, err)
		}
		return all
	})
}
