// Makes assertions of each kind with Antithesis' SDK. The argument names the one that fails.
package main

import (
	"fmt"
	"os"
	"time"

	"github.com/antithesishq/antithesis-sdk-go/assert"
	"github.com/antithesishq/antithesis-sdk-go/lifecycle"
	"github.com/antithesishq/antithesis-sdk-go/random"
)

func main() {
	mistake, details := os.Args[1], map[string]any{"drawn": random.GetRandom()}
	fmt.Println(details)
	lifecycle.SetupComplete(details)
	assert.Reachable("reached", details)
	assert.Sometimes(true, "true at times", details)
	assert.Sometimes(false, "never true", details)
	assert.Always(mistake != "always", "always", details)
	if mistake == "unreachable" {
		assert.Unreachable("unreachable", details)
	}
	if mistake == "details" {
		assert.Always(true, "details", map[string]any{"no JSON": make(chan int)})
	}
	// The faults have begun by then, and the runs that share this start have their own seeds.
	time.Sleep(500 * time.Millisecond)
	assert.Always(mistake != "draw" || random.GetRandom()%8 != 0, "draw", nil)
}
