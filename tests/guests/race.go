// Goroutines lose updates. On the way the runtime's handlers of signals edit their contexts: to
// preempt a loop, and to turn a bad access into a panic.
package main

import (
	"fmt"
	"runtime"
	"sync"
	"sync/atomic"
	"time"
)

const workers = 3

func collectDuringLoop() {
	var isDone atomic.Bool
	go func() {
		for !isDone.Load() {
		}
	}()
	time.Sleep(time.Millisecond)
	runtime.GC()
	isDone.Store(true)
}

func recoverFrom(pointer *int) {
	defer func() { fmt.Println("recovered:", recover() != nil) }()
	*pointer = 1
}

func main() {
	collectDuringLoop()
	recoverFrom(nil)
	var total atomic.Int32
	var group sync.WaitGroup
	for worker := 0; worker < workers; worker++ {
		group.Add(1)
		go func() {
			defer group.Done()
			before := total.Load()
			time.Sleep(time.Millisecond)
			total.Store(before + 1)
		}()
	}
	group.Wait()
	if total.Load() != workers {
		panic(fmt.Sprintf("the total at %p is %d", &total, total.Load()))
	}
}
