// The C node that gonode/integration/bench measures, written with erl_interface. It has bench_echo and the services of
// gonode_bench.erl. It prints "ready" when it has started, and ends when its standard input is closed.
//
//	peer ALIVE COOKIE
#include <arpa/inet.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <ei.h>

static void check(int result, const char *what) {
	if (result < 0) {
		fprintf(stderr, "peer: can't %s\n", what);
		exit(1);
	}
}

static void *end_with_input(void *unused) {
	while (getchar() != EOF) {
	}
	exit(0);
}

// copy copies the next term without decoding it.
static void copy(const char *in, int *at, ei_x_buff *out) {
	int begin = *at;
	check(ei_skip_term(in, at), "skip a term");
	ei_x_append_buf(out, in + begin, *at - begin);
}

// raise_scores adds a point to the score of each map in a list.
static void raise_scores(const char *in, int *at, ei_x_buff *out) {
	int users, fields;
	check(ei_decode_list_header(in, at, &users), "decode the list");
	ei_x_encode_list_header(out, users);
	while (users-- > 0) {
		check(ei_decode_map_header(in, at, &fields), "decode a map");
		ei_x_encode_map_header(out, fields);
		while (fields-- > 0) {
			char key[MAXATOMLEN];
			double score;
			check(ei_decode_atom(in, at, key), "decode a key");
			ei_x_encode_atom(out, key);
			if (strcmp(key, "score") != 0) {
				copy(in, at, out);
				continue;
			}
			check(ei_decode_double(in, at, &score), "decode a score");
			ei_x_encode_double(out, score + 1);
		}
	}
	ei_x_encode_empty_list(out);
}

// answer writes the answer to a message for a process, and its receiver.
static void answer(const char *process, const char *in, erlang_pid *to, ei_x_buff *out) {
	int at = 0, size;
	check(ei_decode_version(in, &at, &size), "decode the version");
	check(ei_decode_tuple_header(in, &at, &size), "decode the message");
	ei_x_encode_version(out);
	if (strcmp(process, "bench_echo") == 0) { // {From, Term}
		check(ei_decode_pid(in, &at, to), "decode the sender");
		copy(in, &at, out);
		return;
	}

	// {'$gen_call', {From, Tag}, Request} gets {Tag, {ok, Result}}.
	check(ei_skip_term(in, &at), "decode the call");
	check(ei_decode_tuple_header(in, &at, &size), "decode the caller");
	check(ei_decode_pid(in, &at, to), "decode the caller");
	ei_x_encode_tuple_header(out, 2);
	copy(in, &at, out);
	ei_x_encode_tuple_header(out, 2);
	ei_x_encode_atom(out, "ok");
	if (strcmp(process, "bench_raise") == 0) {
		raise_scores(in, &at, out);
	} else {
		copy(in, &at, out);
	}
}

int main(int argc, char **argv) {
	check(argc - 3, "start without a name and a cookie");
	char name[MAXNODELEN];
	snprintf(name, sizeof name, "%s@127.0.0.1", argv[1]);
	struct in_addr loopback = {htonl(INADDR_LOOPBACK)};
	ei_cnode node;
	check(ei_init(), "initialize");
	check(ei_connect_xinit(&node, "127.0.0.1", argv[1], name, &loopback, argv[2], 1), "start the node");
	int port = 0;
	int listener = ei_xlisten(&node, &loopback, &port, 1);
	check(listener, "listen");
	check(ei_publish(&node, port), "register with epmd");

	pthread_t thread;
	pthread_create(&thread, NULL, end_with_input, NULL);
	puts("ready");
	fflush(stdout);

	ErlConnect driver;
	int connection = ei_accept(&node, listener, &driver);
	check(connection, "accept");
	ei_x_buff in, out;
	ei_x_new(&in);
	ei_x_new(&out);
	for (;;) {
		erlang_msg message;
		erlang_pid to;
		in.index = 0;
		out.index = 0;
		int got = ei_xreceive_msg(connection, &message, &in);
		if (got == ERL_ERROR) {
			return 0; // the driver has ended
		}
		if (got == ERL_MSG && message.msgtype == ERL_REG_SEND) {
			answer(message.toname, in.buff, &to, &out);
			check(ei_send(connection, &to, out.buff, out.index), "send");
		}
	}
}
