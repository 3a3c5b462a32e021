// Puts a distance between the members.

package main

import (
	"net"
	"time"
)

// forward passes each connection on to a member, with this delay in each direction.
func forward(proxy net.Listener, member string, delay time.Duration) {
	for {
		near, err := proxy.Accept()
		if err != nil {
			return
		}
		far, err := net.Dial("tcp", member)
		if err != nil {
			near.Close()
			continue
		}
		go copyLate(near, far, delay)
		go copyLate(far, near, delay)
	}
}

// copyLate delays each piece from its own arrival, so that the delay does not limit the throughput.
func copyLate(to, from net.Conn, delay time.Duration) {
	type piece struct {
		bytes []byte
		due   time.Time
	}
	pieces := make(chan piece, 4096)
	go func() {
		defer close(pieces)
		buffer := make([]byte, 64<<10)
		for {
			length, err := from.Read(buffer)
			if err != nil {
				return
			}
			pieces <- piece{append([]byte(nil), buffer[:length]...), time.Now().Add(delay)}
		}
	}()
	defer to.Close()
	for piece := range pieces {
		time.Sleep(time.Until(piece.due))
		// If the other side is gone, the copy in the other direction ends this one.
		to.Write(piece.bytes)
	}
}
