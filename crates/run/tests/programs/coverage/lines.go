// A comment says of some lines whether they run. Inlining may leave no code for one.
package main

import (
	"fmt"
	"os"
)

//go:noinline
func unused() {
	fmt.Println("unused") // never
}

func work(done chan bool) {
	fmt.Println("work") // runs
	close(done)         // runs
	return              // vanishes
}

func main() {
	done := make(chan bool) // runs
	go work(done)
	<-done
	if len(os.Args) > 1 {
		unused() // never
	}
}
