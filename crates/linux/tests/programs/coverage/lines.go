// A comment says of some lines whether they run. Inlining may leave no code for one.
package main

import (
	"fmt"
	"os"
	"strings"
	"sync"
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

type counter struct {
	lock  sync.Mutex
	value int
}

// The fast path of Lock jumps into the middle of the next line.
//
//go:noinline
func (c *counter) set(value int) int {
	c.lock.Lock()   // runs
	c.value = value // runs
	c.lock.Unlock() // runs
	return c.value  // runs
}

// The line of WriteByte has instructions only where the buffer grows.
//
//go:noinline
func join(out *strings.Builder, words []string) {
	for index, word := range words {
		if index > 0 {
			out.WriteByte('.') // runs
		}
		out.WriteString(word) // runs
	}
}

type list []int

// The interface calls a wrapper, which has no instruction of these lines.
func (l list) Len() int { // runs
	return len(l) // runs
}

var sized interface{ Len() int } = list{1}

func main() {
	join(new(strings.Builder), []string{"a", "b"})
	new(counter).set(sized.Len()) // runs

	done := make(chan bool) // runs
	go work(done)
	<-done
	if len(os.Args) > 1 {
		unused() // never
	}
}
