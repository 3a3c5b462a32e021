package main

import (
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"
)

type figure struct {
	name, unit string
	value      float64
}

func (c *cluster) note(name, unit string, value float64) {
	c.figures = append(c.figures, figure{name, unit, value})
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

// Each column has the same figures, of one server.
func printFigures(columns [][]figure) {
	for row, first := range columns[0] {
		fmt.Printf("%-44s", first.name)
		for _, column := range columns {
			fmt.Printf("%12.*f %-2s", min(len(first.unit), 1), column[row].value, first.unit)
		}
		if len(columns) == 2 && columns[1][row].value > 0 {
			fmt.Printf("%8.2f ×", first.value/columns[1][row].value)
		}
		fmt.Println()
	}
}

func number(text string) int {
	parsed, err := strconv.Atoi(text)
	must("reads a number", err)
	return parsed
}

// The processor time of all members, which Linux counts in hundredths of a second.
func (c *cluster) processorTime() (sum time.Duration) {
	for _, m := range c.running() {
		stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", m.process.Process.Pid))
		must("reads what a member has used", err)
		line := string(stat)
		fields := strings.Fields(line[strings.LastIndexByte(line, ')')+1:])
		sum += time.Duration(number(fields[11])+number(fields[12])) * 10 * time.Millisecond
	}
	return sum
}

// The megabytes of the largest member.
func (c *cluster) memory() (most float64) {
	for _, m := range c.running() {
		most = max(most, memoryOf(m.process.Process))
	}
	return most
}

// The resident megabytes without mapped files, such as etcd's database; 0 once the process has ended.
func memoryOf(process *os.Process) float64 {
	statm, err := os.ReadFile(fmt.Sprintf("/proc/%d/statm", process.Pid))
	if err != nil {
		return 0
	}
	fields := strings.Fields(string(statm))
	return float64((number(fields[1])-number(fields[2]))*os.Getpagesize()) / 1e6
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

// Notes what the members use during some work, and whether it fails.
func (c *cluster) measure(name string, work func() error) {
	var peak, failed float64
	stop := every(20*time.Millisecond, func() { peak = max(peak, c.memory()) })
	begun, before := time.Now(), c.processorTime()
	if err := work(); err != nil {
		fmt.Fprintf(os.Stderr, "%s at %s: %v\n", name, c.name, err)
		failed = 1
	}
	stop()
	c.note(name+": failed", "", failed)
	c.note(name+": time", "s", time.Since(begun).Seconds())
	c.note(name+": processor time", "s", (c.processorTime() - before).Seconds())
	c.note(name+": peak memory", "MB", peak)
}

// Waits until the members have finished the work that filling has left, for half a minute at most.
func (c *cluster) settle() {
	for range 100 {
		before := c.processorTime()
		time.Sleep(300 * time.Millisecond)
		if c.processorTime()-before <= 20*time.Millisecond {
			return
		}
	}
}
