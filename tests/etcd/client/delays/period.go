package main

import "time"

// A period is the time that a system call, a put or a list took.
type period struct {
	begin, end time.Time
}

func (outer period) length() time.Duration {
	return outer.end.Sub(outer.begin)
}

func (outer period) contains(inner period) bool {
	return !inner.begin.Before(outer.begin) && !inner.end.After(outer.end)
}

// count says how many of these periods lie within the outer one.
func (outer period) count(periods []period) int {
	count := 0
	for _, inner := range periods {
		if outer.contains(inner) {
			count++
		}
	}
	return count
}
