// Shows that Badger loses its data if a compaction cannot create a table. The argument is an empty
// directory on a file system of its own with few inodes.
package main

import (
	"fmt"
	"log"
	"os"
	"time"

	"github.com/dgraph-io/badger/v4"
)

func must(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func open() *badger.DB {
	db, err := badger.Open(badger.DefaultOptions(os.Args[1] + "/db").WithLoggingLevel(badger.WARNING))
	must(err)
	return db
}

func count(db *badger.DB) (keys int) {
	must(db.View(func(txn *badger.Txn) error {
		all := txn.NewIterator(badger.DefaultIteratorOptions)
		defer all.Close()
		for all.Rewind(); all.Valid(); all.Next() {
			keys++
		}
		return nil
	}))
	return keys
}

func main() {
	// Each Close leaves a table in level 0. The fifth makes a compaction due, which begins within a second.
	for round := range 5 {
		db := open()
		for key := range 100 {
			must(db.Update(func(txn *badger.Txn) error { return txn.Set(fmt.Append(nil, key, "/", round), []byte("v")) }))
		}
		must(db.Close())
	}
	db := open()
	fillers := 0
	for ; os.WriteFile(fmt.Sprint(os.Args[1], "/filler", fillers), nil, 0o600) == nil; fillers++ {
		if fillers > 1000 {
			log.Fatal("the file system has too many inodes")
		}
	}
	fmt.Println("no inode is left; keys:", count(db))
	time.Sleep(3 * time.Second)
	fmt.Println("after the compaction; keys:", count(db))
	must(db.Close())
	fmt.Println("after opening it again; keys:", count(open()))
}
