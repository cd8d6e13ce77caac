// A C node for the tests, written with erl_interface. Its process "echo" replies to a gen_server call with the request.
// It prints every other message as "RECEIVER got TERM", and like many C nodes, it doesn't reply to pings. For each line
// of input, it connects to the node of that name and subscribes to its events.
//
//	peer ALIVE COOKIE
#include <arpa/inet.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <ei.h>

enum { INPUT, LISTENER, MAX_FILES = 64 };

static ei_cnode node;
static struct pollfd files[MAX_FILES];

static void check(int result, const char *what) {
	if (result < 0) {
		fprintf(stderr, "peer: can't %s\n", what);
		exit(1);
	}
}

static void watch(int fd) {
	int i = 0;
	while (i < MAX_FILES - 1 && files[i].events != 0) {
		i++;
	}
	files[i] = (struct pollfd){.fd = fd, .events = POLLIN};
}

// reply answers {'$gen_call', {From, Tag}, Request} with {Tag, Request}. It returns 0 for other messages.
static int reply(int fd, const ei_x_buff *in) {
	int at = 1, size;
	erlang_pid from;
	if (ei_decode_tuple_header(in->buff, &at, &size) < 0 || size != 3 || ei_skip_term(in->buff, &at) < 0 ||
	    ei_decode_tuple_header(in->buff, &at, &size) < 0 || ei_decode_pid(in->buff, &at, &from) < 0) {
		return 0;
	}
	ei_x_buff out;
	ei_x_new_with_version(&out);
	ei_x_encode_tuple_header(&out, 2);
	ei_x_append_buf(&out, in->buff + at, in->index - at); // the tag and the request are all that is left
	ei_send(fd, &from, out.buff, out.index);
	ei_x_free(&out);
	return 1;
}

// receive handles one signal. It returns 0 if the connection has closed.
static int receive(int fd) {
	erlang_msg signal;
	ei_x_buff in;
	ei_x_new(&in);
	int got = ei_xreceive_msg(fd, &signal, &in);
	if (got == ERL_MSG && signal.msgtype != ERL_SEND && signal.msgtype != ERL_REG_SEND) {
		printf("the node got signal %ld\n", signal.msgtype);
	} else if (got == ERL_MSG) {
		const char *receiver = signal.msgtype == ERL_SEND ? "echo" : signal.toname;
		if (strcmp(receiver, "echo") != 0 || !reply(fd, &in)) {
			printf("%s got ", receiver);
			ei_print_term(stdout, in.buff, &(int){1});
			puts("");
		}
	}
	ei_x_free(&in);
	return got != ERL_ERROR;
}

static void subscribe(void) {
	char name[256];
	if (scanf("%255s", name) != 1) {
		exit(0);
	}
	int fd = ei_connect(&node, name);
	check(fd, "connect");
	ei_x_buff out;
	ei_x_new_with_version(&out);
	ei_x_format_wo_ver(&out, "{subscribe, ~p, [replay, {node_type, all}]}", ei_self(&node));
	check(ei_reg_send(&node, fd, "cluster_events", out.buff, out.index), "subscribe");
	ei_x_free(&out);
	watch(fd);
}

int main(int argc, char **argv) {
	check(argc - 3, "start without a name and a cookie");
	setlinebuf(stdout);
	signal(SIGPIPE, SIG_IGN);
	char name[MAXNODELEN];
	snprintf(name, sizeof name, "%s@127.0.0.1", argv[1]);
	struct in_addr loopback = {htonl(INADDR_LOOPBACK)};
	check(ei_init(), "initialize");
	check(ei_connect_xinit(&node, "127.0.0.1", argv[1], name, &loopback, argv[2], 1), "start the node");
	int port = 0;
	int listener = ei_xlisten(&node, &loopback, &port, MAX_FILES);
	check(listener, "listen");
	check(ei_publish(&node, port), "register with epmd");
	for (int i = 0; i < MAX_FILES; i++) {
		files[i].fd = -1;
	}
	watch(0);
	watch(listener);
	puts("ready");

	for (;;) {
		check(poll(files, MAX_FILES, -1), "poll");
		for (int i = 0; i < MAX_FILES; i++) {
			if (files[i].revents == 0) {
				continue;
			}
			if (i == INPUT) {
				subscribe();
			} else if (i == LISTENER) {
				int fd = ei_accept(&node, listener, &(ErlConnect){0});
				if (fd >= 0) {
					watch(fd);
				}
			} else if (!receive(files[i].fd)) {
				ei_close_connection(files[i].fd);
				files[i] = (struct pollfd){.fd = -1};
			}
		}
	}
}
