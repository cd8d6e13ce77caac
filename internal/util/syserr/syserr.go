// Package syserr compares operating system errors portably.
//
// On Windows, constants such as syscall.ECONNREFUSED are numbers that Go has invented. The system never returns them,
// so errors.Is doesn't find them in the errors of sockets and pipes.
package syserr

import (
	"errors"
	"io"
	"net"
	"runtime"
	"slices"
	"strings"
	"syscall"
)

// Is reports whether err is one of the given errors, like errors.Is. A code such as syscall.ECONNREFUSED also matches
// the errors that Windows returns in the same situation. syscall.EMFILE also matches a DNS lookup that has failed for that
// reason, although a *net.DNSError keeps only the text of its cause.
func Is(err error, codes ...syscall.Errno) bool {
	return slices.ContainsFunc(codes, func(code syscall.Errno) bool { return is(runtime.GOOS, err, code) })
}

// IsClosedByPeer reports whether a read or a write has failed because the other end has closed or reset the connection.
func IsClosedByPeer(err error) bool {
	return errors.Is(err, io.EOF) || Is(err, syscall.ECONNRESET, syscall.EPIPE)
}

func is(goos string, err error, code syscall.Errno) bool {
	if errors.Is(err, code) {
		return true
	}
	if lookup, ok := errors.AsType[*net.DNSError](err); ok && code == syscall.EMFILE {
		return strings.HasSuffix(lookup.Err, code.Error())
	}
	if goos != "windows" {
		return false
	}
	return slices.ContainsFunc(windowsCodes[code], func(windowsCode syscall.Errno) bool { return errors.Is(err, windowsCode) })
}

// windowsCodes lists the Windows errors for each POSIX error that sockets and pipes return. Winsock's codes start at
// 10000. The lower ones come from pipes and from overlapped I/O. Package syscall has names for only a few, and only on
// Windows.
var windowsCodes = map[syscall.Errno][]syscall.Errno{
	syscall.EACCES:          {5, 10013},        // ERROR_ACCESS_DENIED, WSAEACCES
	syscall.EADDRINUSE:      {10048},           // WSAEADDRINUSE
	syscall.EADDRNOTAVAIL:   {10049},           // WSAEADDRNOTAVAIL
	syscall.EAFNOSUPPORT:    {10047},           // WSAEAFNOSUPPORT
	syscall.ECONNABORTED:    {1236, 10053},     // ERROR_CONNECTION_ABORTED, WSAECONNABORTED
	syscall.ECONNREFUSED:    {1225, 10061},     // ERROR_CONNECTION_REFUSED, WSAECONNREFUSED
	syscall.EHOSTDOWN:       {1256, 10064},     // ERROR_HOST_DOWN, WSAEHOSTDOWN
	syscall.EHOSTUNREACH:    {1232, 10065},     // ERROR_HOST_UNREACHABLE, WSAEHOSTUNREACH
	syscall.EINVAL:          {87, 10022},       // ERROR_INVALID_PARAMETER, WSAEINVAL
	syscall.EMFILE:          {4, 10024},        // ERROR_TOO_MANY_OPEN_FILES, WSAEMFILE
	syscall.EMSGSIZE:        {10040},           // WSAEMSGSIZE
	syscall.ENETDOWN:        {10050},           // WSAENETDOWN
	syscall.ENETRESET:       {10052},           // WSAENETRESET
	syscall.ENETUNREACH:     {1231, 10051},     // ERROR_NETWORK_UNREACHABLE, WSAENETUNREACH
	syscall.ENOBUFS:         {10055},           // WSAENOBUFS
	syscall.ENOMEM:          {8, 14},           // ERROR_NOT_ENOUGH_MEMORY, ERROR_OUTOFMEMORY
	syscall.ENOPROTOOPT:     {10042},           // WSAENOPROTOOPT
	syscall.ENOTCONN:        {10057},           // WSAENOTCONN
	syscall.EOPNOTSUPP:      {50, 10045},       // ERROR_NOT_SUPPORTED, WSAEOPNOTSUPP
	syscall.EPIPE:           {109, 232, 10058}, // ERROR_BROKEN_PIPE, ERROR_NO_DATA, WSAESHUTDOWN
	syscall.EPROTONOSUPPORT: {10043},           // WSAEPROTONOSUPPORT
	syscall.ETIMEDOUT:       {121, 10060},      // ERROR_SEM_TIMEOUT, WSAETIMEDOUT

	// ECONNRESET includes the codes for ECONNABORTED, which Windows returns if the peer answers a write with a reset.
	syscall.ECONNRESET: {64, 1236, 10053, 10054}, // ERROR_NETNAME_DELETED, the ECONNABORTED codes, WSAECONNRESET
}
