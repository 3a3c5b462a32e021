// Package lists serves the workload list-append of quorate run to ../relay.py.
package lists

import (
	"encoding/json"
	"log"
	"net"
)

// An Op appends its value to the list of its key, or reads that list if it has no value.
type Op struct {
	Key   string `json:"key"`
	Value string `json:"value"`
}

// A Response has the list that an Op has read.
type Response struct {
	Value *string `json:"value,omitempty"`
}

// An Answer is the outcome of a transaction.
type Answer map[string]any

// OK says that a transaction has committed.
func OK(responses []Response) Answer {
	return Answer{"type": "ok", "result": Answer{"responses": responses}}
}

// Fail says that a transaction certainly had no effect.
func Fail(err error) Answer { return Answer{"type": "fail", "error": err.Error()} }

// Info says that a transaction may have an effect.
func Info(err error) Answer { return Answer{"type": "info", "error": err.Error()} }

// Must returns the value, or ends the program with the error.
func Must[T any](value T, err error) T {
	if err != nil {
		log.Fatal("fatal: ", err)
	}
	return value
}

// Serve answers transactions at port 7000, for ever.
func Serve(answer func([]Op) Answer) {
	listener := Must(net.Listen("tcp", ":7000"))
	for {
		link := Must(listener.Accept())
		go func() {
			defer link.Close()
			for requests, answers := json.NewDecoder(link), json.NewEncoder(link); ; {
				var request struct{ Ops []Op }
				if requests.Decode(&request) != nil || answers.Encode(answer(request.Ops)) != nil {
					return
				}
			}
		}()
	}
}
