// What is measured in a situation, and what is expected of it.

package main

import (
	"fmt"
	"slices"
	"time"
)

type figure struct {
	name  string
	value string
	// What was expected instead, if the value fails the check. No time fails it, since the machine may be busy.
	unmet string
}

func milliseconds(name string, duration time.Duration) figure {
	return figure{name: name, value: fmt.Sprintf("%.1f ms", duration.Seconds()*1e3)}
}

func expectNone(name string, count int) figure {
	counted := figure{name: name, value: fmt.Sprint(count)}
	if count != 0 {
		counted.unmet = "none"
	}
	return counted
}

func expectAtLeast(least int, name string, count int) figure {
	counted := figure{name: name, value: fmt.Sprint(count)}
	if count < least {
		counted.unmet = fmt.Sprint("at least ", least)
	}
	return counted
}

// judge says what is wrong with a measurement.
func judge(figures []figure, err error) []string {
	if err != nil {
		return []string{err.Error()}
	}
	var complaints []string
	for _, figure := range figures {
		if figure.unmet != "" {
			complaints = append(complaints, fmt.Sprintf("%s: expected %s, got %s", figure.name, figure.unmet, figure.value))
		}
	}
	return complaints
}

// latencies returns the median and the slowest of some puts.
func latencies(answered []period) []figure {
	var lengths []time.Duration
	for _, put := range answered {
		lengths = append(lengths, put.length())
	}
	slices.Sort(lengths)
	return []figure{milliseconds("median put", lengths[len(lengths)/2]), milliseconds("slowest put", slices.Max(lengths))}
}

// printFigures prints a column for each server. One that has failed has no figures.
func printFigures(columns [][]figure) {
	longest := slices.MaxFunc(columns, func(a, b []figure) int { return len(a) - len(b) })
	for row, named := range longest {
		var cells []string
		for _, column := range columns {
			if row < len(column) {
				cells = append(cells, column[row].value)
			} else {
				cells = append(cells, "-")
			}
		}
		printRow("  "+named.name, cells)
	}
}

func printRow(heading string, cells []string) {
	fmt.Printf("%-40s", heading)
	for _, cell := range cells {
		fmt.Printf("%12s", cell)
	}
	fmt.Println()
}
