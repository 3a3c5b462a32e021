// Makes a member's disk slow with strace, and reads from its trace when each call was held.

package main

import (
	"fmt"
	"os"
	"regexp"
	"strconv"
	"time"
)

// A slowDisk holds each of these system calls for a while. The zero value holds none.
type slowDisk struct {
	calls string
	delay time.Duration
}

// commandPrefix goes before a member's command. With -D the member stays our child.
func (disk slowDisk) commandPrefix(trace string) []string {
	if disk.calls == "" {
		return nil
	}
	// A read that asks only the page cache is a `preadv2`. It fails as it does after a reboot. To drop the
	// cache instead would not do: Linux reads ahead, at the speed of the real disk.
	return []string{
		"strace", "-D", "-f", "-qq", "--seccomp-bpf", "-ttt", "-s", "0", "-o", trace,
		"-e", "trace=preadv2," + disk.calls,
		"-e", "inject=preadv2:error=EAGAIN",
		"-e", fmt.Sprintf("inject=%s:delay_enter=%dms", disk.calls, disk.delay.Milliseconds()),
	}
}

// The line with which a call begins has the thread, the time in seconds and microseconds, and the name.
var callEntry = regexp.MustCompile(`(?m)^\d+ +(\d+)\.(\d{6}) (\w+)\(`)

// heldCalls returns the periods for which strace has held a call, or is still to hold it.
func (disk slowDisk) heldCalls(trace string) ([]period, error) {
	text, err := os.ReadFile(trace)
	if err != nil {
		return nil, err
	}
	var held []period
	for _, entry := range callEntry.FindAllStringSubmatch(string(text), -1) {
		if entry[3] == "preadv2" {
			continue
		}
		microseconds, err := strconv.ParseInt(entry[1]+entry[2], 10, 64)
		if err != nil {
			return nil, err
		}
		begin := time.UnixMicro(microseconds)
		held = append(held, period{begin, begin.Add(disk.delay)})
	}
	return held, nil
}
