%% Formats values for the queries of scan.erl.
%%
%% Uses:    tools.erl - Name
%% Defines: Names, Print
%% Cost:    A call formats only the beginning of a large term.

Names = fun(Atoms) -> lists:map(Name, Atoms) end,

%% Formats a name, a version or a description, which may be a term of any type and size.
Print = fun(Term) ->
    try
        true = erlang:external_size(Term) < 8000,
        Text = unicode:characters_to_binary(Term),
        true = byte_size(Text) < 1000,
        Text
    catch
        error:_ ->
            unicode:characters_to_binary(io_lib:format("~0tP", [Term, 30], [{chars_limit, 200}]))
    end
end,
