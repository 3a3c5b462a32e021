// Runs Porcupine on histories in quorate's format, for ../src/main.rs. For each file it prints the
// verdict and the CPU time of the check, excluding the time to read the file.
package main

import (
	"bufio"
	"encoding/json"
	"fmt"
	"math"
	"os"
	"runtime"
	"runtime/debug"
	"sort"
	"strconv"
	"syscall"
	"time"

	"github.com/anishathalye/porcupine"
)

// A line of a history; the first one is its header.
type line struct {
	Model  string `json:"model"`
	Time   int64  `json:"time"`
	Client int    `json:"client"`
	ID     int    `json:"id"`
	Type   string `json:"type"`
	Op     input  `json:"op"`
	Result output `json:"result"`
}

type input struct {
	F     string          `json:"f"`
	Key   string          `json:"key"`
	Value json.RawMessage `json:"value"`
	Old   json.RawMessage `json:"old"`
	New   json.RawMessage `json:"new"`
	// The decoded values: integers for the register model, text for the kv model.
	value, old, new int
	text            string
}

type output struct {
	Value     json.RawMessage `json:"value"`
	Succeeded *bool           `json:"succeeded"`
	value     int
	text      string
	// The operation's outcome is unknown, so any result is legal.
	unknown bool
}

// The value of a register that has not been written.
const unset = math.MinInt

func number(raw json.RawMessage) int {
	if len(raw) == 0 || string(raw) == "null" {
		return unset
	}
	value, err := strconv.Atoi(string(raw))
	check(err)
	return value
}

func text(raw json.RawMessage) string {
	var value string
	if len(raw) > 0 {
		check(json.Unmarshal(raw, &value))
	}
	return value
}

func check(err error) {
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(2)
	}
}

// Keys are independent of each other.
func byKey(history []porcupine.Operation) [][]porcupine.Operation {
	keys := map[string][]porcupine.Operation{}
	for _, operation := range history {
		key := operation.Input.(input).Key
		keys[key] = append(keys[key], operation)
	}
	names := make([]string, 0, len(keys))
	for name := range keys {
		names = append(names, name)
	}
	sort.Strings(names)
	partitions := make([][]porcupine.Operation, 0, len(keys))
	for _, name := range names {
		partitions = append(partitions, keys[name])
	}
	return partitions
}

var register = porcupine.Model{
	Partition: byKey,
	Init:      func() interface{} { return unset },
	Step: func(state, request, response interface{}) (bool, interface{}) {
		current, in, out := state.(int), request.(input), response.(output)
		switch in.F {
		case "read":
			return out.unknown || out.value == current, current
		case "write":
			return true, in.value
		default:
			matches := current == in.old
			if matches {
				current = in.new
			}
			return out.unknown || *out.Succeeded == matches, current
		}
	},
}

var kv = porcupine.Model{
	Partition: byKey,
	Init:      func() interface{} { return "" },
	Step: func(state, request, response interface{}) (bool, interface{}) {
		current, in, out := state.(string), request.(input), response.(output)
		switch in.F {
		case "get":
			return out.unknown || out.text == current, current
		case "put":
			return true, in.text
		default:
			return true, current + in.text
		}
	},
}

// Reads a history. Failed operations are dropped, and those of unknown outcome never return.
func read(path string) (porcupine.Model, []porcupine.Operation) {
	file, err := os.Open(path)
	check(err)
	defer file.Close()
	lines := bufio.NewScanner(file)
	lines.Buffer(nil, 1<<26)
	model, isKv := register, false
	open := map[int]*porcupine.Operation{}
	order := []int{}
	for first := true; lines.Scan(); first = false {
		var line line
		check(json.Unmarshal(lines.Bytes(), &line))
		if first {
			if isKv = line.Model == "kv"; isKv {
				model = kv
			}
			continue
		}
		switch line.Type {
		case "invoke":
			in := line.Op
			if isKv {
				in.text = text(in.Value)
			} else {
				in.value, in.old, in.new = number(in.Value), number(in.Old), number(in.New)
			}
			open[line.ID] = &porcupine.Operation{
				ClientId: line.Client, Input: in, Call: line.Time,
				Output: output{unknown: true}, Return: math.MaxInt64,
			}
			order = append(order, line.ID)
		case "ok":
			out := line.Result
			if isKv {
				out.text = text(out.Value)
			} else {
				out.value = number(out.Value)
			}
			open[line.ID].Output, open[line.ID].Return = out, line.Time
		case "fail":
			delete(open, line.ID)
		}
	}
	check(lines.Err())
	history := make([]porcupine.Operation, 0, len(order))
	for _, id := range order {
		if operation := open[id]; operation != nil {
			history = append(history, *operation)
		}
	}
	return model, history
}

func cpuTime() time.Duration {
	var usage syscall.Rusage
	check(syscall.Getrusage(syscall.RUSAGE_SELF, &usage))
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}

func main() {
	runtime.GOMAXPROCS(1)
	// The limit keeps a hard history from exhausting the machine's memory.
	debug.SetMemoryLimit(4 << 30)
	repetitions, err := strconv.Atoi(os.Args[1])
	check(err)
	timeout, err := time.ParseDuration(os.Args[2])
	check(err)
	for _, path := range os.Args[3:] {
		model, history := read(path)
		best := time.Duration(math.MaxInt64)
		var result porcupine.CheckResult
		for i := 0; i < repetitions; i++ {
			runtime.GC()
			start := cpuTime()
			result = porcupine.CheckOperationsTimeout(model, history, timeout)
			best = min(best, cpuTime()-start)
			if best > time.Second {
				break
			}
		}
		verdict := map[porcupine.CheckResult]string{
			porcupine.Ok: "valid", porcupine.Illegal: "invalid", porcupine.Unknown: "unknown",
		}[result]
		fmt.Printf("%s\t%d\n", verdict, best.Nanoseconds())
	}
}
