// With the arguments "write DIRECTORY COMMAND", commits a small value, runs the command, and commits a large
// one. With "read DIRECTORY", reads the large one.
package main

import (
	"bytes"
	"fmt"
	"log"
	"os"
	"os/exec"

	"github.com/dgraph-io/badger/v4"
)

func must(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func main() {
	options := badger.DefaultOptions(os.Args[2]).WithSyncWrites(true).WithValueLogFileSize(64 << 20)
	db, err := badger.Open(options.WithLoggingLevel(badger.WARNING))
	must(err)
	key, large := []byte("key"), bytes.Repeat([]byte("x"), 50<<20)
	if os.Args[1] == "write" {
		must(db.Update(func(txn *badger.Txn) error { return txn.Set(key, []byte("small")) }))
		must(exec.Command("sh", "-c", os.Args[3]).Run())
		fmt.Println("the commit returns", db.Update(func(txn *badger.Txn) error { return txn.Set(key, large) }))
		return
	}
	must(db.View(func(txn *badger.Txn) error {
		item, err := txn.Get(key)
		must(err)
		value, err := item.ValueCopy(nil)
		fmt.Printf("read %d of the value's %d bytes, with the error %v\n", bytes.Count(value, []byte("x")), len(large), err)
		return nil
	}))
}
