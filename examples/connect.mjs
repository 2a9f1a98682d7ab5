import { connect } from 'quorate/client';

const store = await connect('localhost:8888');
await store.kv.put('greeting', 'hello');
console.log(String((await store.kv.get('greeting'))?.value)); // => hello
await store.close();
