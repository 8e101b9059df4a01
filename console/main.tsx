import '@xterm/xterm/css/xterm.css';
import 'uplot/dist/uPlot.min.css';
import './styles/base.css';
import './styles/overview.css';
import './styles/workloads.css';
import './styles/object.css';
import './styles/resources.css';
import { render } from 'preact';
import { App } from './app.tsx';
import { applyTheme } from './theme.ts';

applyTheme();
render(<App />, document.getElementById('root')!);
