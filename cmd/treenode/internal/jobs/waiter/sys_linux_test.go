package waiter

import (
	"errors"
	"os"
	"syscall"
	"testing"
	"time"
)

// Anybody can connect to the socket, to run a command as the waiter's user, or take its name, to get the caller's token.
func TestOneWaiterListensAndOnlyForItsUser(t *testing.T) {
	t.Cleanup(func() { geteuid = os.Geteuid })
	d := Dir(t.TempDir())
	lock, socket, err := d.listen()
	if err != nil {
		t.Fatal(err)
	}
	defer lock.Close()
	defer socket.Close()
	if _, _, err := d.listen(); !errors.Is(err, syscall.EWOULDBLOCK) {
		t.Errorf("got %v for a second waiter, want %v", err, syscall.EWOULDBLOCK)
	}
	// Each end of the first connection sees another user at the other end, and each end of the second one sees its own.
	offsets := []int{1, 0, 1, 0}
	geteuid = func() int {
		uid := os.Geteuid() + offsets[0]
		offsets = offsets[1:]
		return uid
	}
	if first, second := d.answers(), d.answers(); first || !second {
		t.Fatalf("the caller has used another user's waiter: %v, and its own: %v; want only its own", first, second)
	}
	conn, err := userListener{socket}.Accept(time.Minute)
	if err != nil || len(offsets) > 0 {
		t.Fatalf("got the error %v after %d checks of users, want the second connection after 4", err, 4-len(offsets))
	}
	conn.Close()
}
