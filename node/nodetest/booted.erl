%% Tells the test that the code in its own flags, such as -s, has returned.
%%
%% Result:  ok
%% Cost:    One line of output.

io:format("nodetest_booted~n").
