%% Tells the test that this node accepts its cookie. It runs before the code in the test's own flags.
%%
%% Result:  ok
%% Cost:    One line of output.

io:format("nodetest_listening~n").
