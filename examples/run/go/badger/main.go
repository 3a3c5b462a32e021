// Badger keeps lists in Badger, with small files so that it flushes and compacts often.
package main

import (
	"bytes"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/dgraph-io/badger/v4"

	"examples/lists"
)

var (
	directory = flag.String("directory", "", "where the data is")
	padding   = flag.Int("padding", 0, "each list is followed by up to this many zeros")
	threshold = flag.Int64("value-threshold", 100, "larger values go to the value log")
)

func perform(txn *badger.Txn, op lists.Op) (lists.Response, error) {
	var stored []byte
	item, err := txn.Get([]byte(op.Key))
	if err == nil {
		stored, err = item.ValueCopy(nil)
	}
	if err != nil && !errors.Is(err, badger.ErrKeyNotFound) {
		return lists.Response{}, err
	}
	list := string(bytes.TrimRight(stored, "\x00"))
	if op.Value == "" {
		return lists.Response{Value: &list}, nil
	}
	value := fmt.Append(nil, list, op.Value)
	return lists.Response{}, txn.Set([]byte(op.Key), append(value, make([]byte, rand.IntN(*padding+1))...))
}

func main() {
	flag.Parse()
	options := badger.DefaultOptions(*directory).WithSyncWrites(true).WithValueThreshold(*threshold).
		WithMemTableSize(1 << 19).WithValueLogFileSize(1 << 20).WithNumLevelZeroTables(2).WithNumCompactors(2).
		WithBlockCacheSize(1 << 20).WithMetricsEnabled(false)
	db := lists.Must(badger.Open(options))
	go func() {
		for range time.Tick(time.Second) {
			_ = db.RunValueLogGC(0.5) // It mostly says that nothing was worth rewriting.
		}
	}()
	lists.Serve(func(ops []lists.Op) lists.Answer {
		txn := db.NewTransaction(true)
		defer txn.Discard()
		var responses []lists.Response
		for _, op := range ops {
			responses = append(responses, lists.Must(perform(txn, op)))
		}
		err := txn.Commit()
		if errors.Is(err, badger.ErrConflict) {
			return lists.Fail(err)
		}
		return lists.OK(lists.Must(responses, err))
	})
}
