package main

import (
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"
)

type metric struct {
	name, unit string
	value      float64
}

func (c *cluster) record(name, unit string, value float64) {
	c.metrics = append(c.metrics, metric{name, unit, value})
	if *verbose {
		fmt.Fprintf(os.Stderr, "%s: %s: %.1f %s\n", c.name, name, value, unit)
	}
}

func printHeading(servers []server) {
	fmt.Printf("%-44s", "")
	for _, server := range servers {
		fmt.Printf("%12s   ", server.name)
	}
	if len(servers) == 2 {
		fmt.Printf("%10s", "to etcd")
	}
	fmt.Println()
}

// Prints one column per server. All columns have the same metrics in the same order.
func printMetrics(columns [][]metric) {
	for row, first := range columns[0] {
		fmt.Printf("%-44s", first.name)
		for _, column := range columns {
			fmt.Printf("%12.*f %-2s", min(len(first.unit), 1), column[row].value, first.unit)
		}
		if len(columns) == 2 && columns[1][row].value > 0 {
			fmt.Printf("%8.2f ×", costRatio(first, columns[1][row]))
		}
		fmt.Println()
	}
}

// Returns quorate's cost divided by etcd's, so lower is better. A rate is the inverse of a cost.
func costRatio(ours, theirs metric) float64 {
	if ours.unit == "/s" {
		return theirs.value / ours.value
	}
	return ours.value / theirs.value
}

func parseInt(text string) int {
	parsed, err := strconv.Atoi(text)
	must("read a number", err)
	return parsed
}

// The processor time of all members, which Linux counts in hundredths of a second.
func (c *cluster) processorTime() (sum time.Duration) {
	for _, m := range c.running() {
		stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", m.process.Process.Pid))
		must("read a member's processor time", err)
		line := string(stat)
		fields := strings.Fields(line[strings.LastIndexByte(line, ')')+1:])
		sum += time.Duration(parseInt(fields[11])+parseInt(fields[12])) * 10 * time.Millisecond
	}
	return sum
}

// Returns the largest resident memory of any member, in MB.
func (c *cluster) memory() (largest float64) {
	for _, m := range c.running() {
		largest = max(largest, memoryOf(m.process.Process))
	}
	return largest
}

// The resident megabytes without mapped files, such as etcd's database; 0 once the process has ended.
func memoryOf(process *os.Process) float64 {
	statm, err := os.ReadFile(fmt.Sprintf("/proc/%d/statm", process.Pid))
	if err != nil {
		return 0
	}
	fields := strings.Fields(string(statm))
	return float64((parseInt(fields[1])-parseInt(fields[2]))*os.Getpagesize()) / 1e6
}

// Calls sample regularly, until the returned function is called.
func every(interval time.Duration, sample func()) (stop func()) {
	done := make(chan struct{})
	go func() {
		for {
			sample()
			select {
			case <-done:
				return
			case <-time.After(interval):
			}
		}
	}()
	return func() { done <- struct{}{} }
}

// Runs work, and records its duration, whether it failed, and the members' resource usage.
func (c *cluster) measure(name string, work func() error) {
	var peak, failed float64
	stop := every(20*time.Millisecond, func() { peak = max(peak, c.memory()) })
	startTime, before := time.Now(), c.processorTime()
	if err := work(); err != nil {
		fmt.Fprintf(os.Stderr, "%s at %s: %v\n", name, c.name, err)
		failed = 1
	}
	stop()
	c.record(name+": failed", "", failed)
	c.record(name+": time", "s", time.Since(startTime).Seconds())
	c.record(name+": processor time", "s", (c.processorTime() - before).Seconds())
	c.record(name+": peak memory", "MB", peak)
}

// Waits up to 30 s for the members to go idle, so that earlier background work is not measured.
func (c *cluster) awaitIdle() {
	for range 100 {
		before := c.processorTime()
		time.Sleep(300 * time.Millisecond)
		if c.processorTime()-before <= 20*time.Millisecond {
			return
		}
	}
}
