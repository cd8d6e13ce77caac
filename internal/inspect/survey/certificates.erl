%% The query for the certificates of TLS distribution. It never returns keys.
%%
%% Uses:    print.erl - Print
%% Defines: Certificates
%% Cost:    Reads the certificate files.

%% An empty certificate stands for a file that has none, or can't be read.
CertificatesInFile = fun(File) ->
    Entries = case prim_file:read_file(File) of
        {ok, Text} -> public_key:pem_decode(Text);
        _ -> []
    end,
    case [#{file => Print(File), der => Der} || {'Certificate', Der, not_encrypted} <- Entries] of
        [] -> [#{file => Print(File), der => <<>>}];
        Found -> Found
    end
end,

%% Searches nested options, such as certs_keys and sni_hosts, and command line arguments.
CertificatesIn = fun
    Search({certfile, File}) ->
        CertificatesInFile(File);
    Search({cert, Ders}) ->
        [#{file => <<"the option cert">>, der => Der}
         || Der <- lists:flatten([Ders]), is_binary(Der)];
    Search({_, Options}) ->
        Search(Options);
    Search(#{} = Options) ->
        Search(maps:to_list(Options));
    Search([Flag, File | Rest]) when Flag =:= "server_certfile"; Flag =:= "client_certfile" ->
        CertificatesInFile(File) ++ Search(Rest);
    Search([Option | Rest]) when not is_integer(Option) ->
        Search(Option) ++ Search(Rest);
    Search(_) ->
        []
end,

Certificates = fun() ->
    OptionsFile = case ets:info(ssl_dist_opts, size) of
        undefined -> [];
        _ -> ets:tab2list(ssl_dist_opts)
    end,
    #{chains => lists:usort(CertificatesIn([OptionsFile, init:get_argument(ssl_dist_opt)]))}
end,
